/**
 * A file in which each new record overwrites the oldest. It is preallocated, so a full disk does not affect it. A
 * record is JSON with a checksum, in a slot of fixed size, so a torn write or damage loses only the slots it touches.
 *
 *   slot: CRC-32 of the rest (4 bytes) | length (2 bytes) | JSON | zeros
 */
import { crc32 } from '../../../base/checksum.ts';
import type { Disk, DiskFile } from '../../../base/env/disk.ts';

const SLOT_BYTES = 2048;
const HEADER_BYTES = 6;
/** Further records are dropped while the disk is this many writes behind. */
const WRITES_WAITING_MAX = 64;

export class RingFile<Item extends { readonly endMs: number }> {
  readonly #file: DiskFile;
  readonly #slotCount: number;
  #nextSlot: number;
  #writes: Promise<unknown> = Promise.resolve();
  #waitingCount = 0;

  /** Opens or creates the file, and returns its intact records, oldest first. Rejects with `DiskError`. */
  static async open<Item extends { readonly endMs: number }>(
    disk: Disk,
    name: string,
    slotCount: number,
  ): Promise<{ readonly ring: RingFile<Item>; readonly items: readonly Item[] }> {
    const file = await ((await disk.list()).includes(name)
      ? disk.open(name)
      : disk.create(name, slotCount * SLOT_BYTES));
    // Unreadable contents are treated like damaged ones, and are overwritten.
    const bytes = await file.read(0, slotCount * SLOT_BYTES).catch(() => Buffer.alloc(0));
    const found: { item: Item; slot: number }[] = [];
    for (let slot = 0; (slot + 1) * SLOT_BYTES <= bytes.length; slot++) {
      const text = textIn(bytes.subarray(slot * SLOT_BYTES, (slot + 1) * SLOT_BYTES));
      if (text !== undefined) found.push({ item: JSON.parse(text) as Item, slot });
    }
    found.sort((a, b) => a.item.endMs - b.item.endMs);
    const ring = new RingFile<Item>(file, slotCount, (found.at(-1)?.slot ?? -1) + 1);
    return { ring, items: found.map(({ item }) => item) };
  }

  private constructor(file: DiskFile, slotCount: number, nextSlot: number) {
    this.#file = file;
    this.#slotCount = slotCount;
    this.#nextSlot = nextSlot;
  }

  /** Rejects if the record is not stored. Later records can still be appended. */
  async append(item: Item): Promise<void> {
    if (this.#waitingCount >= WRITES_WAITING_MAX) throw new Error('the disk is too slow');
    const slot = slotOf(JSON.stringify(item, roundedToTenths));
    const offset = (this.#nextSlot++ % this.#slotCount) * SLOT_BYTES;
    const written = this.#writes.then(() => this.#file.writeDurably(offset, slot));
    this.#waitingCount++;
    this.#writes = written.catch(() => undefined).then(() => this.#waitingCount--);
    await written;
  }

  async close(): Promise<void> {
    await this.#writes;
    await this.#file.close();
  }
}

function roundedToTenths(_key: string, value: unknown): unknown {
  return typeof value === 'number' && value > 10 ? Math.round(value * 10) / 10 : value;
}

function slotOf(text: string): Buffer {
  const length = Buffer.byteLength(text);
  if (length > SLOT_BYTES - HEADER_BYTES)
    throw new Error(`a record of ${length} bytes is too long`);
  const slot = Buffer.alloc(SLOT_BYTES);
  slot.writeUInt16BE(length, 4);
  slot.write(text, HEADER_BYTES);
  slot.writeUInt32BE(crc32(slot, 4, HEADER_BYTES + length) >>> 0, 0);
  return slot;
}

function textIn(slot: Buffer): string | undefined {
  const end = HEADER_BYTES + slot.readUInt16BE(4);
  if (end === HEADER_BYTES || end > SLOT_BYTES) return undefined;
  const isIntact = crc32(slot, 4, end) >>> 0 === slot.readUInt32BE(0);
  return isIntact ? slot.toString('utf8', HEADER_BYTES, end) : undefined;
}
