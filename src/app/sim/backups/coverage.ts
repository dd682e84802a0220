/**
 * Follows the times to which one location can be restored. It reads an instant copy of the store, without faults or
 * delays, so it also sees the states that a crash in the middle of an operation would leave.
 */
import { backupSizes, type Archive } from '../../../../storage/backup/archive.ts';
import { listChains, type Chain, type Interval } from '../../../../storage/backup/chains.ts';
import { reached } from '../../../../base/sim-hooks/probe.ts';
import { TS_ZERO, addMs, maxTimestamp, type Timestamp } from '../../../../base/timestamp.ts';
import type { EmbeddedCluster } from '../cluster.ts';
import { MemoryStores } from '../memory-stores.ts';
import { Violation } from '../workload.ts';

function describe(intervals: readonly Interval[]): string {
  return intervals.map(({ from, to }) => `${from}..${to}`).join(', ') || 'nothing';
}

export class Coverage {
  readonly location: string;
  readonly keepMs: number;
  /** The restorable intervals at the last `refresh`. */
  intervals: readonly Interval[] = [];
  /** While this is set, no further chain may begin. */
  isContinuous = false;
  readonly #cluster: EmbeddedCluster;
  readonly #chains = new Set<string>();
  #names = '';
  #clockTs = TS_ZERO;
  #refreshed = Promise.resolve();

  constructor(cluster: EmbeddedCluster, location: string, keepMs: number) {
    this.#cluster = cluster;
    this.location = location;
    this.keepMs = keepMs;
  }

  get newestTs(): Timestamp {
    return this.intervals.map(({ to }) => to).reduce(maxTimestamp, TS_ZERO);
  }

  /** Times before this one may have expired. */
  get cutoff(): Timestamp {
    for (const { node } of this.#cluster.alive())
      this.#clockTs = maxTimestamp(this.#clockTs, node?.hlc.read() ?? TS_ZERO);
    return addMs(this.#clockTs, -this.keepMs);
  }

  covers(ts: Timestamp): boolean {
    return this.intervals.some(({ from, to }) => from <= ts && ts <= to);
  }

  /** Reads the store, and checks it against its previous state. It takes no virtual time. */
  refresh(): Promise<void> {
    return (this.#refreshed = this.#refreshed.then(() => this.#read()));
  }

  /** Checks a time that the cluster has just reported as restorable. It may be too high by `slack` ticks. */
  async checkReported(ts: Timestamp, slack = 0): Promise<void> {
    await this.refresh();
    const isCovered = this.intervals.some(({ from, to }) => from <= ts && ts <= to + slack);
    if (isCovered || (ts < this.cutoff && ts < this.newestTs)) return;
    throw this.#violation(`was reported to cover ${ts}`);
  }

  async #read(): Promise<void> {
    const { cutoff } = this;
    const folder = `${this.location}/manifests/`;
    const manifests = [...this.#cluster.stores.objects].filter(([name]) => name.startsWith(folder));
    const names = manifests.map(([name]) => name).join();
    if (names === this.#names) return;
    this.#names = names;
    const copy = new MemoryStores();
    for (const [name, content] of manifests) copy.objects.set(name, content);
    const chains = await listChains(archiveOf(copy, this.location));
    const established = chains.filter(({ isEstablished }) => isEstablished);
    this.#check(established, cutoff);
  }

  #check(chains: readonly Chain[], cutoff: Timestamp): void {
    const { intervals: before, newestTs } = this;
    this.intervals = chains.flatMap(({ intervals }) => intervals);
    if (this.newestTs < newestTs) throw this.#violation(`has lost its newest time ${newestTs}`);
    for (const { from, to } of before) {
      if (!this.covers(from)) reached('backup: old backups expired');
      const kept = maxTimestamp(from, cutoff);
      if (kept > to || this.intervals.some((each) => each.from <= kept && to <= each.to)) continue;
      throw this.#violation(`has lost a part of ${kept}..${to}, which has not expired`);
    }
    for (const { name, gaps } of chains) {
      const gap = gaps.find(({ from }) => from > cutoff);
      if (gap !== undefined) throw this.#violation(`has a gap: ${gap.error.message}`);
      if (this.isContinuous && !this.#chains.has(name))
        throw this.#violation(`has a hole after ${newestTs}, although its protection was not lost`);
      this.#chains.add(name);
    }
  }

  #violation(problem: string): Violation {
    const covered = describe(this.intervals);
    return new Violation(`the backup in "${this.location}" ${problem}; it covers ${covered}`);
  }
}

function archiveOf(stores: MemoryStores, location: string): Archive {
  const ports = stores.ports();
  return {
    store: ports.open(location),
    ports,
    scratch: undefined,
    sizes: backupSizes(),
    signal: new AbortController().signal,
    randomBytes: (count) => new Uint8Array(count),
    pause: () => Promise.resolve(),
  };
}
