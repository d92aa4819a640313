import { hasCode } from '../../base/errors.ts';

/** Resolves with `null` if the file does not exist. Any other failure stays one (rule E7). */
export async function unlessAbsent<T>(access: Promise<T>): Promise<T | null> {
  try {
    return await access;
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ENOTDIR')) return null;
    throw error;
  }
}
