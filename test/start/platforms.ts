import { onDcos, onMarathon } from './app-platforms.ts';
import { type OpenPlatform, onSystemd, type TestPlatform } from './site.ts';

export const PLATFORMS: readonly { readonly name: string; readonly open: OpenPlatform<TestPlatform> }[] = [
  { name: 'systemd', open: onSystemd },
  { name: 'Marathon', open: onMarathon },
  { name: 'DC/OS', open: onDcos },
];
