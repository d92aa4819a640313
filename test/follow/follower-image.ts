import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type Image, type Layer, layerOf } from '../../scripts/kubernetes/image.ts';
import { findProgram } from '../needs.ts';

const ROOT = join(import.meta.dirname, '../..');

/** This machine's Node.js and flock, with their libraries and the dynamic loader. */
export const baseLayer: Layer = (root) => {
  const programs = [process.execPath, findProgram('flock') ?? expect.unreachable('flock')];
  const libraries = execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g) ?? [];

  layerOf(Object.fromEntries([...programs, ...libraries].map((file) => [file, file])))(root);
};

/**
 * Stands in for the image of docker/Dockerfile, without an engine. It has the same files of etcd-mesos and the same
 * settings, on another base.
 */
export function followerImage(): Image {
  const dockerfile = readFileSync(join(ROOT, 'docker/Dockerfile'), 'utf8');
  const lastValueOf = (instruction: string): string => {
    const lines = [...dockerfile.matchAll(new RegExp(`^${instruction} (.*)$`, 'gm'))];
    return lines.at(-1)?.[1] ?? expect.unreachable(instruction);
  };

  const programLayer = (root: string): void => {
    execFileSync(process.execPath, [join(ROOT, 'scripts/image-files.ts'), join(root, 'opt/etcd-mesos')]);
  };

  return {
    names: ['etcd-mesos:latest'],
    layers: [baseLayer, programLayer],
    config: {
      Entrypoint: JSON.parse(lastValueOf('ENTRYPOINT')) as string[],
      Cmd: JSON.parse(lastValueOf('CMD')) as string[],
      User: lastValueOf('USER'),
      Env: lastValueOf('ENV').replace('$PATH', '/usr/local/bin:/usr/bin:/bin').split(' '),
    },
  };
}
