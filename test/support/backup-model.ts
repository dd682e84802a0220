/** A history of versions that tests write as backups, and that predicts what a restore returns. */
import { MemoryScratch } from '../../src/app/sim/memory-scratch.ts';
import { MemoryStores } from '../../src/app/sim/memory-stores.ts';
import { must } from '../../base/assert.ts';
import { allOf, packRows, unpacked } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { OLDEST_PEER_VERSION } from '../../base/version.ts';
import type { Archive } from '../../storage/backup/archive.ts';
import type { Version } from '../../storage/backup/blocks.ts';
import { listChains } from '../../storage/backup/chains.ts';
import type { ChainTarget } from '../../storage/backup/file-writer.ts';
import type { Header } from '../../storage/backup/manifest.ts';
import { chainName } from '../../storage/backup/names.ts';
import { chooseRestorePoint } from '../../storage/backup/restore-point.ts';
import { applyRetention } from '../../storage/backup/retention.ts';
import { Snapshot } from '../../storage/backup/snapshot.ts';
import { verifyArchive } from '../../storage/backup/verify.ts';
import type { ChainEnd } from '../../storage/backup/writers.ts';
import { SegmentWriter, writeFull } from '../../storage/backup/writers.ts';

export const LOCATION = 'file:test';
const ALL: readonly Span[] = [{ start: KEY_MIN, end: KEY_MAX }];
/** Small enough that a few dozen rows fill several blocks, files, lists and sorted runs. */
const SIZES = { blockBytes: 64, fileBytes: 100, listBlocks: 4, sortBytes: 2000 };

let draws = 0;

function randomBytes(count: number): Uint8Array {
  const bytes = Buffer.alloc(count);
  bytes.writeUInt32BE(++draws);
  return bytes;
}

function line(key: Key, value: Uint8Array): string {
  return `${key}=${Buffer.from(value).toString()}`;
}

interface ModelOptions {
  readonly stores?: MemoryStores;
  readonly key?: string | undefined;
  readonly start?: number;
  /** One hexadecimal digit that identifies the cluster. */
  readonly source?: string;
}

export class BackupModel {
  readonly stores: MemoryStores;
  readonly archive: Archive;
  readonly target: ChainTarget;
  readonly source: string;
  readonly versions: Version[] = [];
  now: Timestamp;
  end: ChainEnd;

  constructor({ stores = new MemoryStores(), key, start = 100, source = 'a' }: ModelOptions = {}) {
    const ports = stores.ports();
    this.stores = stores;
    this.archive = {
      store: ports.open(LOCATION),
      ports,
      scratch: new MemoryScratch(),
      sizes: SIZES,
      signal: new AbortController().signal,
      randomBytes,
      pause: () => Promise.resolve(),
    };
    this.now = start as Timestamp;
    this.end = { number: 1, ts: this.now };
    this.source = source.repeat(16);
    this.target = {
      chain: chainName(this.now, this.source, '0'.repeat(16)),
      clusterId: 'test',
      release: () => OLDEST_PEER_VERSION,
      key: key === undefined ? undefined : { name: key, bytes: must(stores.keys.get(key)) },
    };
  }

  /** Commits the writes ten ticks later. Undefined deletes a key. */
  commit(writes: Readonly<Record<string, string | undefined>>): Timestamp {
    const ts = (this.now = (this.now + 10) as Timestamp);
    for (const [key, text] of Object.entries(writes))
      this.versions.push({
        key: key as Key,
        ts,
        value: text === undefined ? text : Buffer.from(text),
      });
    return ts;
  }

  #rowsAt(ts: number): { key: Key; value: Uint8Array }[] {
    const newest = new Map(this.versions.filter((v) => v.ts <= ts).map((v) => [v.key, v.value]));
    return [...newest]
      .flatMap(([key, value]) => (value === undefined ? [] : [{ key, value }]))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  expected(ts: number, spans = ALL): string[] {
    return this.#rowsAt(ts)
      .filter(({ key }) => spans.some((span) => spanContains(span, key)))
      .map(({ key, value }) => line(key, value));
  }

  full(archive = this.archive): Promise<Header> {
    return writeFull(archive, this.target, this.now, [allOf(packRows(this.#rowsAt(this.now)))]);
  }

  async segment(): Promise<Header> {
    const writer = new SegmentWriter(this.archive, this.target, this.end);
    await writer.add(this.versions.filter(({ ts }) => ts > this.end.ts));
    const header = await writer.commit(this.now, false);
    this.end = { number: this.end.number + 1, ts: this.now };
    return header;
  }

  async restore(
    asOf?: number,
    how: { spans?: readonly Span[]; key?: string } = {},
  ): Promise<string[]> {
    const { archive } = this;
    const chains = await listChains(archive);
    const point = chooseRestorePoint(archive, chains, asOf as Timestamp | undefined, this.source);
    const snapshot = await Snapshot.open(archive, point, how.key);
    const lines: string[] = [];
    for await (const rows of snapshot.read(how.spans ?? ALL))
      lines.push(...unpacked(allOf(rows)).map(({ key, value }) => line(key, value)));
    return lines;
  }

  /** Returns the names of the damaged files. A key `drop PREFIX` marks an index as dropped. */
  async verify(isDeep = true): Promise<string[]> {
    const damaged: string[] = [];
    await verifyArchive(this.archive, await listChains(this.archive), {
      isDeep,
      key: undefined,
      onDamage: ({ file }) => damaged.push(file),
      droppedIndexOf: (key) => (key.startsWith('drop ') ? (key.slice(5) as Key) : undefined),
    });
    return damaged;
  }

  /** Applies a retention that keeps the times from `cutoff` on. */
  async expire(cutoff: number | undefined): Promise<void> {
    await applyRetention(this.archive, {
      source: this.source,
      current: this.target.chain,
      now: (cutoff ?? this.now) as Timestamp,
      uptimeMs: Infinity,
      keepMs: cutoff === undefined ? undefined : 0,
      confirmWriter: () => Promise.resolve(),
    });
  }

  files(): string[] {
    return [...this.stores.objects.keys()].map((path) => path.slice(LOCATION.length + 1)).sort();
  }

  /** Replaces the contents of a file, or removes it for undefined. Returns a function that undoes that. */
  change(name: string, edit: (bytes: Buffer) => Buffer | undefined): () => void {
    const path = `${LOCATION}/${name}`;
    const before = must(this.stores.objects.get(path));
    const after = edit(Buffer.from(before));
    if (after === undefined) this.stores.objects.delete(path);
    else this.stores.objects.set(path, after);
    return () => this.stores.objects.set(path, before);
  }
}
