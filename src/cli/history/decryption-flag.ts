import { Option } from 'commander';
import type { Decryption } from '../../undo/kubernetes/decryption.ts';
import { parsePath } from '../common/option-values.ts';
import type { HistoryFlags } from './history-flags.ts';

export const DECRYPTION_ADVICE =
  'To decrypt, add --encryption-provider-config with the file that kube-apiserver has there, or with the encryption.key of our package.';

export function decryptionOption(): Option {
  const about =
    'kube-apiserver’s file of that name, or our package’s encryption.key, to read encrypted objects';
  return new Option('--encryption-provider-config <file>', about).argParser(parsePath);
}

export async function readDecryption({
  encryptionProviderConfig: file,
}: HistoryFlags): Promise<Decryption | null> {
  if (file === undefined) return null;

  const { readEncryptionConfig } = await import('../../runtime/history/encryption-config.ts');
  return await readEncryptionConfig(file);
}
