/**
 * What a node knows about the versions of the roles descriptor (ACCESS-1). Requests check no schema fence for the roles.
 * Instead, the node compares the snapshot at which it last read them with the revocation mark. If the mark is higher,
 * the cached roles are *stale*, and no access decision may use them until they have been read again.
 *
 * The same read tells whether the node has missed a cache invalidation (SCHEMA-2).
 *
 * The descriptors here describe any database. Use `rolesIn` before looking at privileges on schemas or functions.
 */
import { untilAborted } from '../../../base/cancellation.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { missedInvalidationKey } from '../../../base/kv/keyspace.ts';
import { must } from '../../../base/assert.ts';
import { type MaybePromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { threshold } from '../../../base/thresholds.ts';
import { TS_ZERO, type Timestamp, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import { INITIAL_ROLES, ROLES_ID, type RolesDescriptor } from '../roles/roles-descriptor.ts';
import { FIRST_KEYS } from './catalog-keys.ts';
import { decodeDescriptor } from './descriptor-codec.ts';

/** The number of versions that `versionsSince` remembers. */
const RECENT_MAX = threshold('node-roles.RECENT_MAX', 4, 1);

/** A version of the roles, and a period in which it was the current one. */
interface Period {
  readonly roles: RolesDescriptor;
  readonly since: Timestamp;
  readonly until: Timestamp;
  /** The timestamp that this node's record of a missed invalidation had at `until`. */
  readonly missedTs: Timestamp;
}

export class NodeRoles {
  /** The newest version that this node has seen. */
  newest = INITIAL_ROLES;
  /** `newest` includes every change up to this timestamp. */
  verifiedTs = TS_ZERO;
  /** The timestamp of the last record of a missed invalidation. The caches were cleared after it. */
  missedTs = TS_ZERO;
  readonly #kv: KvClient;
  readonly #onMissed: () => void;
  readonly #onRead: (roles: RolesDescriptor) => void;
  /** Shared reads belong to no session, so none can cancel them. */
  readonly #signal = new AbortController().signal;
  /** At or above the commit timestamp of `newest`. */
  #since = TS_ZERO;
  /** The last versions that were `newest`, oldest first. */
  #recent: readonly RolesDescriptor[] = [INITIAL_ROLES];
  /** The result of the last historical read. */
  #past: Period | undefined;
  #refreshing: Promise<unknown> | undefined;

  /** `onRead` must put the roles into the node's catalog caches, and `onMissed` must clear those caches. */
  constructor(kv: KvClient, onRead: (roles: RolesDescriptor) => void, onMissed: () => void) {
    this.#onMissed = onMissed;
    this.#kv = kv;
    this.#onRead = onRead;
  }

  get isStale(): boolean {
    return this.#kv.revocations.mark > this.verifiedTs;
  }

  /** Records a committed version that a catalog cache has received. */
  note(roles: RolesDescriptor): void {
    if (roles.version <= this.newest.version) return;
    this.newest = roles;
    this.#since = this.#kv.now();
    this.#recent = [...this.#recent, roles].slice(-RECENT_MAX.value);
  }

  /** Returns the versions that were `newest` from `first` on, or undefined if there were too many. */
  versionsSince(first: RolesDescriptor): readonly RolesDescriptor[] | undefined {
    const at = this.#recent.findIndex(({ version }) => version === first.version);
    return at < 0 ? undefined : this.#recent.slice(at);
  }

  /** Reads and caches the current roles. */
  async read(signal = this.#signal): Promise<RolesDescriptor> {
    const period = await this.#readPeriod(undefined, signal);
    this.#noteRead(period);
    this.verifiedTs = maxTimestamp(this.verifiedTs, period.until);
    return this.newest;
  }

  /** Reads the roles if they are stale. Afterward, they account for the mark that the node had at the call. */
  refresh(signal: AbortSignal): Promise<void> | undefined {
    return this.isStale
      ? untilAborted(this.#readUpTo(this.#kv.revocations.mark), signal)
      : undefined;
  }

  /** Like `refresh`, but also accounts for the marks that this node has missed. It needs a majority. */
  confirm(signal: AbortSignal): MaybePromise<void> {
    return thenMaybe(this.#kv.revocations.gather(), () => this.refresh(signal));
  }

  async #readUpTo(mark: Timestamp): Promise<void> {
    // A read that is already in flight may have an older snapshot.
    while (this.verifiedTs < mark)
      await (this.#refreshing ??= this.read().finally(() => (this.#refreshing = undefined)));
  }

  /** Returns false if the roles may have changed after `ts`. */
  isUnchangedSince(ts: Timestamp): boolean {
    return ts >= this.#since;
  }

  /** Returns the roles as of `ts`. From their commit on, that is `newest`, which may be stale. */
  at(ts: Timestamp, signal: AbortSignal): MaybePromise<RolesDescriptor> {
    if (this.isUnchangedSince(ts)) return this.newest;
    const past = this.#past;
    if (past !== undefined && past.since <= ts && ts <= past.until) return past.roles;
    return this.#readPeriod(ts, signal).then((period) => {
      this.#noteRead(period);
      return (this.#past = period).roles;
    });
  }

  #noteRead({ roles, since, missedTs }: Period): void {
    if (missedTs > this.missedTs) {
      this.missedTs = missedTs;
      this.#onMissed();
    }
    this.note(roles);
    if (roles.version === this.newest.version) this.#since = minTimestamp(this.#since, since);
    this.#onRead(this.newest);
  }

  async #readPeriod(asOf: Timestamp | undefined, signal: AbortSignal): Promise<Period> {
    const txn = this.#kv.begin({ txnMaxBytes: 0, signal, asOf });
    try {
      const keys = [missedInvalidationKey(this.#kv.nodeId), FIRST_KEYS.descriptor(ROLES_ID)];
      const [missed, row] = await txn.getVersions(keys, undefined);
      const missedTs = missed?.ts ?? TS_ZERO;
      const until = must(txn.snapshotTs);
      if (row === undefined) return { roles: INITIAL_ROLES, since: TS_ZERO, until, missedTs };
      return {
        roles: decodeDescriptor(row.value) as RolesDescriptor,
        since: must(row.ts),
        until,
        missedTs,
      };
    } finally {
      txn.rollback();
    }
  }
}
