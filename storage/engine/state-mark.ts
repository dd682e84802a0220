/**
 * The state mark is a small file next to the Raft log that describes the engine from outside. It stores the format
 * version, and the number of the last batch that other durable state depends on. An engine with fewer batches has lost
 * data (ENGINE-6).
 *
 * If the file does not exist, the engine is empty or has format version 1. The manual lists the versions.
 */
import type { Disk } from '../../base/env/disk.ts';
import { crc32Text } from '../../base/checksum.ts';
import { EngineError } from './engine.ts';
import { RELEASE_VERSION } from '../../base/version.ts';

/**
 * Every release marks the data as its own before it connects to a peer, and older releases then refuse it. So a member
 * never goes back to a release below the one it has announced, which the cluster version relies on.
 */
export const FORMAT_VERSION = RELEASE_VERSION;
const FILE = 'state-mark';

/**
 * Reads the state mark, or returns undefined if the file does not exist. Rejects if it is damaged or from a newer
 * format version.
 */
export async function readStateMark(
  disk: Disk,
): Promise<{ readonly version: number; readonly batches: number } | undefined> {
  const text = (await disk.readAll(FILE))?.toString('latin1');
  if (text === undefined) return undefined;
  const match = /^(format (\d+), batches (\d+), checksum )(\d+)\n$/.exec(text);
  if (match === null || crc32Text(match[1] ?? '') !== Number(match[4])) {
    throw new EngineError(
      'engine_corrupt',
      `raft/${FILE} is damaged: invalid contents or checksum mismatch`,
    );
  }
  const version = Number(match[2]);
  if (version > FORMAT_VERSION) {
    throw new EngineError(
      'engine_version',
      `the data has format version ${version}, but this program supports only up to ${FORMAT_VERSION}: ` +
        'run the version that wrote the data, or a newer one',
    );
  }
  return { version, batches: Number(match[3]) };
}

/** Replaces the state mark. It is durable when the promise resolves. */
export function writeStateMark(disk: Disk, batches: number): Promise<void> {
  const text = `format ${FORMAT_VERSION}, batches ${batches}, checksum `;
  return disk.replace(FILE, Buffer.from(`${text}${crc32Text(text)}\n`));
}
