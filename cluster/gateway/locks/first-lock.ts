/** The lock request of a transaction that has no snapshot yet. access-executor.ts sends it, and judges its reply. */
import type { FirstReply } from '../access/validity.ts';
import type { Values } from '../reads/known-rows.ts';
import type { WantedLocks, LockRequests } from './lock-client.ts';
import type { LockedReply, LockedValue } from '../../protocol/replies.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockOptions, LockedRow, TableFence, FencedKey } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { FirstRequest } from '../access/access-executor.ts';
import type { Footprint } from '../footprint.ts';

/** One call of `lock`. */
export interface LockCall {
  readonly keys: readonly Key[];
  readonly table: TableFence | undefined;
  readonly options: LockOptions;
  /** The result, if the request that was sent before the snapshot is valid at it. */
  rows: LockedRow[] | undefined;
  /** Whether the last request has asked the leader to leave the values out. */
  skipsValues: boolean;
  /** If that request only got the locks: the lowest snapshot at which their rows may be read. */
  lockedSince?: Timestamp;
}

type Reply = LockedReply | undefined;

interface Requests extends LockRequests {
  rowsOf(keys: readonly Key[], values: Values, options: LockOptions): LockedRow[];
}

const NO_KEYS: readonly FencedKey[] = [];

export class FirstLock implements FirstRequest<Reply> {
  readonly kind = 'lock';
  expectsReads = false;
  readonly #footprint: Pick<Footprint, 'fences' | 'rows'>;
  readonly #requests: Requests;
  readonly #range: RangeDescriptor;
  readonly #call: LockCall;
  readonly #announced: readonly (() => readonly FencedKey[])[];
  #prefetched = NO_KEYS;

  /** All keys of the call must lie in `range`. The request also reads the `announced` keys that do. */
  constructor(
    footprint: Pick<Footprint, 'fences' | 'rows'>,
    requests: Requests,
    range: RangeDescriptor,
    call: LockCall,
    announced: readonly (() => readonly FencedKey[])[] = [],
  ) {
    this.#announced = announced;
    this.#footprint = footprint;
    this.#requests = requests;
    this.#range = range;
    this.#call = call;
  }

  send(opening: Timestamp | undefined): MaybePromise<Reply> {
    const { keys, table, options } = this.#call;
    const wanted = { keys, fences: this.#footprint.fences.fencesToCheck(table), options, opening };
    // Only the first request prefetches. Later, a row that is newer than the snapshot would force it to advance.
    const more = this.#announced.flatMap((keysOf) => keysOf());
    return this.#requests.request(
      this.#range,
      more.length > 0 ? this.#withReads(wanted, more) : wanted,
    );
  }

  #withReads(wanted: WantedLocks, more: readonly FencedKey[]): WantedLocks {
    const here = more.filter(({ key }) => spanContains(this.#range, key));
    if (here.length === 0 || !this.#footprint.rows.makeRoom(here.length)) return wanted;
    this.#prefetched = here;
    const fences = [...new Set(here.map(({ table }) => table))].flatMap((table) =>
      this.#footprint.fences.fencesToCheck(table),
    );
    return {
      ...wanted,
      fences: wanted.fences.concat(fences),
      options: { ...wanted.options, alsoRead: here.map(({ key }) => key) },
    };
  }

  /** There is no reply if the range has split or merged, which may have ended a long wait. */
  validityOf(reply: Reply): FirstReply | 'outdated' {
    if (reply === undefined) return 'outdated';
    const { newestTs, hlc, isGather, hasWaited } = reply;
    return { since: newestTs, until: hlc, isGather, hasWaited };
  }

  accept(reply: Reply, ts: Timestamp): void {
    const { keys, table, options } = this.#call;
    const { grant, rows } = must(reply);
    reached('lock: the reply served as the gather');
    this.#requests.keepGrant(grant, this.#range);
    const values = rows.map(valueOf);
    for (let i = 0; i < this.#prefetched.length; i++) {
      const each = this.#prefetched[i] as FencedKey;
      this.#footprint.rows.add([each.key], [values[keys.length + i]], each.table, ts);
    }
    this.#requests.keepRows(keys, values, table, options.strength, ts);
    this.#call.rows = this.#requests.rowsOf(keys, values, options);
  }

  keepLocks(reply: Reply): void {
    const { grant, newestTs } = must(reply);
    this.#requests.keepGrant(grant, this.#range);
    this.#call.lockedSince = newestTs;
  }
}

export function valueOf({ value }: LockedValue): Values[number] {
  return value;
}
