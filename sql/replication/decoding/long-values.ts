/**
 * Prints the long values of a change piece by piece, directly into the output. As one string, a change would need
 * several times its size on the heap.
 *
 * Until the change is written, a zero character holds the place of each long value. No other text has that character.
 */
import { must } from '../../../base/assert.ts';
import type { ByteWriter } from '../../../base/bytes.ts';
import { makeHeapRoomFor } from '../../../base/heap-gauge.ts';
import { threshold } from '../../../base/thresholds.ts';
import { mapPieces } from '../../types/text/characters.ts';

/** A longer value is long. This is also the size of the pieces of a `bytea`. */
const PIECE_BYTES = threshold('long-values.PIECE_BYTES', 1 << 16, 3);
const PLACE = '\0';

interface LongValue {
  /** The expected size of the printed value. */
  readonly bytes: number;
  writeTo(writer: ByteWriter): void;
}

export class LongValues {
  /** The values that have been printed since the last `write`, in the order of their places. */
  readonly #pending: LongValue[] = [];

  /** Returns the escaped text, or its place. */
  text(text: string, escape: (piece: string) => string): string {
    if (text.length <= PIECE_BYTES.value) return escape(text);
    this.#pending.push({
      bytes: Buffer.byteLength(text),
      writeTo: (writer) => mapPieces(text, (piece) => writer.utf8(escape(piece))),
    });
    return PLACE;
  }

  /** Returns the printed bytes, or their place. */
  bytes(value: Uint8Array, print: (piece: Uint8Array, isFirst: boolean) => string): string {
    const step = PIECE_BYTES.value;
    if (value.length <= step) return print(value, true);
    this.#pending.push({
      bytes: 2 * value.length,
      writeTo: (writer) => {
        for (let at = 0; at < value.length; at += step)
          writer.latin1(print(value.subarray(at, at + step), at === 0));
      },
    });
    return PLACE;
  }

  /** Returns the expected size of a text with its long values. */
  sizeOf(text: string): number {
    return this.#pending.reduce((sum, { bytes }) => sum + bytes, text.length);
  }

  /** Writes a text in UTF-8, with each long value in its place. */
  write(writer: ByteWriter, text: string): void {
    if (this.#pending.length === 0) {
      writeText(writer, text);
      return;
    }
    const bytes = this.sizeOf(text);
    makeHeapRoomFor(bytes);
    writer.reserve(bytes);
    const pending = this.#pending.splice(0);
    for (const [i, part] of text.split(PLACE).entries()) {
      if (i > 0) must(pending[i - 1]).writeTo(writer);
      writeText(writer, part);
    }
  }
}

/** Writes UTF-8. `ByteWriter.utf8` reserves three bytes for each character, which is too much for a long text. */
function writeText(writer: ByteWriter, text: string): void {
  if (text.length <= PIECE_BYTES.value) writer.utf8(text);
  else writer.raw(Buffer.from(text));
}
