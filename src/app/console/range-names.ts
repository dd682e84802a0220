/**
 * Caches the names of ranges for the cluster snapshot, which never waits for a name. The catalog is read in the
 * background while snapshots are taken. It is normally read at the closed timestamp, which sends no message and wakes
 * no quiescent range. A new range is named from the newest catalog, because its table may be new too.
 */
import type { Env } from '../../../base/env/env.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { Span } from '../../../base/span.ts';
import { RangeContents } from '../../../sql/monitoring/range-contents.ts';
import type { SqlInspector } from '../../../sql/monitoring/sql-inspector.ts';
import type { TableDirectory } from '../../../sql/monitoring/table-directory.ts';

const READ_EVERY_MS = 1000;
const READ_MAX_MS = 3000;

interface NamePorts {
  readonly env: Env;
  readonly kv: Pick<KvClient, 'closedTime'>;
  readonly inspector: Pick<SqlInspector, 'tableDirectory'>;
}

export class RangeNames {
  readonly #ports: NamePorts;
  #directory: TableDirectory | undefined;
  #contents: RangeContents | undefined;
  /** Keyed by the range's descriptor, which a split or merge replaces. */
  #names = new WeakMap<Span, string>();
  readonly #seen = new WeakSet<Span>();
  #hasNewRange = false;
  #isReading = false;
  #readAtMs = 0;

  constructor(ports: NamePorts) {
    this.#ports = ports;
  }

  of(range: Span): string | undefined {
    this.#hasNewRange ||= !this.#seen.has(range);
    this.#seen.add(range);
    const name = this.#names.get(range) ?? this.#contents?.nameOf(range);
    if (name !== undefined) this.#names.set(range, name);
    return name;
  }

  /** Reads the catalog if that is due. Never rejects. */
  async refresh(): Promise<void> {
    const { env, kv, inspector } = this.#ports;
    if (this.#isReading || env.clock.monotonicMs() < this.#readAtMs) return;
    const asOf = this.#hasNewRange ? undefined : kv.closedTime();
    if (asOf !== undefined && asOf <= (this.#directory?.ts ?? 0)) return;
    this.#hasNewRange = false;
    this.#isReading = true;
    const late = new AbortController();
    const timer = env.scheduler.after(READ_MAX_MS, () => late.abort());
    try {
      const directory = await inspector.tableDirectory(late.signal, asOf);
      if (directory !== undefined) this.#use(directory);
    } catch (error) {
      env.log.warn({ error: String(error) }, 'console: could not read the names of tables');
    } finally {
      timer.cancel();
      this.#isReading = false;
      this.#readAtMs = env.clock.monotonicMs() + READ_EVERY_MS;
    }
  }

  #use(directory: TableDirectory): void {
    if (directory.databases !== this.#directory?.databases) {
      this.#contents = new RangeContents(directory.databases);
      this.#names = new WeakMap();
    }
    this.#directory = directory;
  }
}
