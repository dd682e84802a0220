/**
 * Scans the newest row versions of a replica to measure its size and find candidate split keys. The store's size
 * estimate is cheaper, but it includes old versions, reflects compression, and provides no keys. The scan reads small
 * batches with pauses between them.
 */
import { BulkPacer } from '../../base/bulk-pacer.ts';
import type { Key, Span } from '../../base/span.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import {
  FIRST_USER_ID,
  TABLES_SPAN,
  groupStartOf,
  isTablePrefix,
  tableIdOf,
  tableSpan,
} from '../../base/kv/keyspace.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { MvccScanResult, PageBatch } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Contents, Cut } from './split-choice.ts';
import { cutBefore } from './split-choice.ts';
import { must } from '../../base/assert.ts';
import { decodeFence } from '../leader/fence-cache.ts';
import { referencesOf, totalSize } from '../../base/kv/value-references.ts';
import { threshold } from '../../base/thresholds.ts';

export interface ContentPorts {
  readonly mvcc: Pick<Mvcc, 'scan' | 'readPages'>;
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  /** Returns false once the replica has changed, which aborts the scan. */
  readonly isReplicaUnchanged: () => boolean;
}

const PROBED_ROWS = threshold('range-contents.PROBED_ROWS', 16, 1);
const PROBED_BYTES = threshold('range-contents.PROBED_BYTES', 16 << 10, 100);
const PAUSE_MS = 2;
/** Maximum number of candidate split keys. Above it, every second candidate is dropped. */
const CUTS_MAX = threshold('range-contents.CUTS_MAX', 4096, 4);

/**
 * Returns true for the schema fence of a user's live table. A table counts even while it is empty, because a database
 * is often loaded one table after another. The fences of other objects, such as sequences, look the same.
 */
function isLiveFence(key: Key, value: Uint8Array): boolean {
  return isTablePrefix(key) && (tableIdOf(key) ?? 0) >= FIRST_USER_ID && decodeFence(value) !== 0;
}

function isGroupMember(key: Key, value: Uint8Array): boolean {
  return groupStartOf(key) !== undefined && isLiveFence(key, value);
}

/**
 * Returns whether the range has several tables. With `filled`, empty tables outside partition groups do not count.
 * With `one group`, the tables must also belong to one partition group. It reads only the first rows of each table.
 */
export async function hasSeveralTables(
  mvcc: Pick<Mvcc, 'scan'>,
  range: Span,
  which: 'any' | 'filled' | 'one group',
): Promise<boolean> {
  const isOneGroup = which === 'one group';
  const isCountedFence = which === 'any' ? isLiveFence : isGroupMember;
  const scan = async (start: Key): Promise<MvccScanResult> =>
    mvcc.scan({ start, end: range.end }, TS_MAX, {
      limitRows: PROBED_ROWS.value,
      limitBytes: PROBED_BYTES.value,
    });
  let group: Key | undefined;
  let tables = 0;
  let start: Key | undefined = range.start > TABLES_SPAN.start ? range.start : TABLES_SPAN.start;
  while (start !== undefined && start < range.end) {
    const batch: MvccScanResult | undefined = await scan(start).catch(ignoreDamagedEntry);
    const row: Key | undefined = batch?.rows.find(
      ({ key, value }) => isCountedFence(key, value) || cutBefore(key, range),
    )?.key;
    start = row === undefined ? batch?.resume : tableSpan(must(tableIdOf(row))).end;
    if (row === undefined) continue;
    group ??= groupStartOf(row);
    if (isOneGroup && (group === undefined || group !== groupStartOf(row))) return false;
    if (++tables > 1 && !isOneGroup) break;
  }
  return tables > 1;
}

/** Collects the candidate split keys of a range from its rows, which arrive in key order. */
export class CutCollector {
  bytes = 0;
  readonly #range: Span;
  readonly #groupBytesMax: number;
  #cuts: Cut[] = [];
  #stepBytes = 1;
  /** The end of the span of the latest row's table. */
  #tableEnd = TABLES_SPAN.start;
  /** The partition group of the latest row, with the number of its tables so far. */
  #group: (Cut & { tables: number }) | undefined;

  /** A partition group with several tables offers no split key inside itself, unless it exceeds `groupBytesMax`. */
  constructor(range: Span, groupBytesMax: number) {
    this.#range = range;
    this.#groupBytesMax = groupBytesMax;
  }

  /** Counts a table of a partition group, given its schema fence. */
  addGroupMember(fence: Key): void {
    this.#enterTable(fence);
  }

  add(key: Key, bytes: number): void {
    const isNewTable = key >= this.#tableEnd;
    const isDue = this.bytes >= (this.#cuts.at(-1)?.bytesBefore ?? 0) + this.#stepBytes;
    const at = isDue || isNewTable ? cutBefore(key, this.#range) : undefined;
    const isNewGroup = at !== undefined && isNewTable && this.#enterTable(at);
    if (at !== undefined && isDue && !isNewGroup) this.#cuts.push({ at, bytesBefore: this.bytes });
    this.bytes += bytes;
    if (this.#cuts.length <= CUTS_MAX.value) return;
    // The starts of groups stay, as long as they are a minority.
    const starts = this.#cuts.filter(isGroupStart).length;
    this.#cuts = this.#cuts.filter(
      (cut, i) => i % 2 === 0 || (starts < CUTS_MAX.value / 2 && isGroupStart(cut)),
    );
    this.#stepBytes = (2 * this.bytes) / CUTS_MAX.value;
  }

  finish(): Contents {
    this.#leaveGroup();
    return { bytes: this.bytes, cuts: this.#cuts };
  }

  /** Returns true if the table is the first of a partition group. */
  #enterTable(key: Key): boolean {
    this.#tableEnd = tableSpan(must(tableIdOf(key))).end;
    const at = groupStartOf(key);
    if (this.#group !== undefined && at === this.#group.at) {
      this.#group.tables++;
      return false;
    }
    this.#leaveGroup();
    if (at === undefined) return false;
    this.#group = { at, bytesBefore: this.bytes, tables: 1 };
    if (at > this.#range.start) this.#cuts.push({ at, bytesBefore: this.bytes });
    return true;
  }

  #leaveGroup(): void {
    const group = this.#group;
    this.#group = undefined;
    if (group === undefined || group.tables === 1) return;
    if (this.bytes - group.bytesBefore > this.#groupBytesMax) return;
    while ((this.#cuts.at(-1)?.at ?? group.at) > group.at) this.#cuts.pop();
  }
}

function isGroupStart({ at }: Cut): boolean {
  return groupStartOf(at) === at;
}

/**
 * Scans the range, stopping shortly after `bytesMax`. Returns undefined if the replica changed during the scan or is
 * damaged.
 */
export async function contentsOf(
  ports: ContentPorts,
  range: Span,
  { bytesMax, groupBytesMax }: { readonly bytesMax: number; readonly groupBytesMax: number },
): Promise<Contents | undefined> {
  const read = async (span: Span): Promise<PageBatch> => ports.mvcc.readPages(span, TS_MAX);
  const collector = new CutCollector(range, groupBytesMax);
  const pacer = new BulkPacer(ports.env);
  let { start } = range;
  while (start < range.end && collector.bytes <= bytesMax) {
    if (!ports.isReplicaUnchanged()) return undefined;
    const batch = await read({ start, end: range.end }).catch(ignoreDamagedEntry);
    if (batch === undefined) return undefined;
    for (const rows of batch.packed) {
      for (let row = 0; row < rows.count; row++) {
        const key = rows.key(row);
        if (isTablePrefix(key) && isGroupMember(key, rows.value(row)))
          collector.addGroupMember(key);
        const outside = rows.hasReferences ? totalSize(referencesOf(key, rows.value(row))) : 0;
        collector.add(key, rows.sizeOf(row, row + 1) + outside);
      }
    }
    start = batch.until;
    await (pacer.pause() ?? ports.env.scheduler.sleep(PAUSE_MS));
  }
  return collector.finish();
}
