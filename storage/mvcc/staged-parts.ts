/**
 * Stores the staged parts of large transactions in the engine. They follow the versions in key order, so every cursor
 * that passes the last version of a file reads the first staged entry. Two things keep that cheap:
 *
 * - A part is stored in small pieces, because LevelDB decompresses a whole entry to reach it. The part's own key holds a
 *   zero and the number of pieces. Up to format 4 it held the part, which never begins with a zero.
 * - An entry that is never deleted precedes all parts, so that no cursor has to skip the deleted ones.
 */
import { must } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { Key } from '../../base/span.ts';
import { KEY_MIN } from '../../base/span.ts';
import type { Engine, EngineWrite } from '../engine/engine.ts';
import { stagedToEngine } from './mvcc-key.ts';

const PIECE_BLOCKS = 4;
const HEADER_BYTES = 5;

/** Returns the writes that store a part. They must be in one batch. */
export function stagedWrites(name: Key, part: Uint8Array): { key: string; value: Uint8Array }[] {
  const size = PIECE_BLOCKS * bulkSizes.blockBytes.value;
  const count = Math.ceil(part.length / size);
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(count, 1);
  return [
    { key: stagedToEngine(KEY_MIN), value: Buffer.alloc(0) },
    { key: stagedToEngine(name), value: header },
    ...pieceKeys(name, header).map((key, i) => ({
      key,
      value: part.subarray(i * size, (i + 1) * size),
    })),
  ];
}

export function readStaged(engine: Engine, name: Key): Buffer | undefined {
  const header = engine.getSync(stagedToEngine(name));
  if (header?.[0] !== 0) return header;
  const pieces = pieceKeys(name, header).map((key) => engine.getSync(key));
  return Buffer.concat(pieces.map((piece) => must(piece, 'a staged part is incomplete')));
}

/** Returns the writes that delete a part, or none if it has never left the memtables. */
export function stagedDeletions(engine: Engine, name: Key): EngineWrite[] {
  const header = engine.getSync(stagedToEngine(name));
  if (header === undefined) return [];
  return [stagedToEngine(name), ...pieceKeys(name, header)].map((key) => ({
    key,
    value: undefined,
  }));
}

function pieceKeys(name: Key, header: Buffer): string[] {
  const length = header[0] === 0 ? header.readUInt32BE(1) : 0;
  return Array.from({ length }, (_, i) => `${stagedToEngine(name)}/${i}`);
}
