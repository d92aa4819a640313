import { keepNewSpaceSmall } from '../src/runtime/machine/new-space.ts';

/* This module is imported first, because etcd-mesos also applies this setting before loading anything else. */
keepNewSpaceSmall();
