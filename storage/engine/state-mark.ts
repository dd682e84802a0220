/**
 * What is known of the engine's contents outside of it, in a small file beside the Raft log: the version of the stored
 * format, and how many batches the engine has had when others began to go by them. An engine with fewer has lost some (ENGINE-6).
 *
 * Versions: docs/operations.md. Without the file, the engine is empty or of version 1.
 */
import type { Disk } from '../../src/env/disk.ts';
import { crc32Text } from '../codec/checksum.ts';
import { EngineError } from './engine.ts';

export const FORMAT_VERSION = 3;
const FILE = 'state-mark';

/** Undefined: there is no file. */
export async function readStateMark(
  disk: Disk,
): Promise<{ readonly version: number; readonly batches: number } | undefined> {
  const text = (await disk.readAll(FILE))?.toString('latin1');
  if (text === undefined) return undefined;
  const match = /^(format (\d+), batches (\d+), checksum )(\d+)\n$/.exec(text);
  if (match === null || crc32Text(match[1] ?? '') !== Number(match[4])) {
    throw new EngineError('engine_corrupt', `raft/${FILE} is damaged: it does not verify`);
  }
  const version = Number(match[2]);
  if (version > FORMAT_VERSION) {
    throw new EngineError(
      'engine_version',
      `the data is of format version ${version}, and this program knows up to ${FORMAT_VERSION}: ` +
        'start it with the program that wrote it, or with a newer one',
    );
  }
  return { version, batches: Number(match[3]) };
}

/** Durable when it resolves. */
export function writeStateMark(disk: Disk, batches: number): Promise<void> {
  const text = `format ${FORMAT_VERSION}, batches ${batches}, checksum `;
  return disk.replace(FILE, Buffer.from(`${text}${crc32Text(text)}\n`));
}
