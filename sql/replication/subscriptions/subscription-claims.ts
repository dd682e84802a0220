/**
 * The transactions with which the nodes claim and release subscriptions. Each depends on the claim that its caller has
 * seen, so a node that acts on outdated knowledge changes nothing.
 */
import { must } from '../../../base/assert.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { LockOptions, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionWithOid, withSubscription } from '../../catalog/roles/subscriptions.ts';
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { Claim, WorkerError } from '../../catalog/replication/subscription-rows.ts';
import { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import type { WorkerStatus } from './worker-api.ts';

const TXN_BYTES = 64 << 20;
/** A transaction block that has changed a role holds this lock until it ends. The scheduler then tries again later. */
const ROLES_LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 1000 };

interface Txn {
  readonly txn: SessionTxn;
  readonly catalog: TxnCatalog;
}

interface Failure {
  readonly token: string;
  readonly phase: WorkerStatus['phase'];
  readonly stop: WorkerError | undefined;
}

export class SubscriptionClaims {
  readonly #kv: KvClient;
  readonly #cache: CatalogCache;

  /** `cache` is that of the first database. */
  constructor(kv: KvClient, cache: CatalogCache) {
    this.#kv = kv;
    this.#cache = cache;
  }

  /** Returns the claims by OID. */
  read(oids: readonly number[], signal: AbortSignal): Promise<Map<number, Claim | undefined>> {
    return this.#inTxn(signal, function* ({ txn }) {
      const claims = yield* SubscriptionRows.claims(txn, oids);
      return new Map(oids.map((oid, i) => [oid, claims[i]]));
    });
  }

  /** Replaces the claim `seen` with one of this node. Returns the definition to run, unless something has changed. */
  take(
    oid: number,
    seen: Claim | undefined,
    signal: AbortSignal,
  ): Promise<{ readonly subscription: Subscription; readonly token: string } | undefined> {
    const rows = new SubscriptionRows(oid);
    const claim = this.#newClaim();
    return this.#inTxn(signal, function* ({ txn, catalog }) {
      const subscription = subscriptionWithOid(yield* rolesOf(catalog), oid);
      const { token } = (yield* rows.claim(txn)) ?? {};
      if (subscription?.isEnabled !== true || token !== seen?.token) return undefined;
      yield* rows.writeClaim(txn, claim);
      return { subscription, token: claim.token };
    });
  }

  /** Deletes the claim if `isReleased` accepts it. The claim of a stopped subscription stays. */
  release(oid: number, isReleased: (claim: Claim) => boolean, signal: AbortSignal): Promise<void> {
    const rows = new SubscriptionRows(oid);
    return this.#inTxn(signal, function* ({ txn }) {
      const claim = yield* rows.claim(txn);
      if (claim !== undefined && claim.stop === undefined && isReleased(claim))
        yield* rows.writeClaim(txn, undefined);
    });
  }

  /** Counts a worker's error, and fences any commit of it that is still under way. Returns the next worker's token. */
  recordError(subscription: Subscription, failure: Failure, signal: AbortSignal): Promise<string> {
    const { oid, disablesOnError } = subscription;
    const { token, phase, stop } = failure;
    const rows = new SubscriptionRows(oid);
    const claim = { ...this.#newClaim(), stop };
    return this.#inTxn(signal, function* (own) {
      yield* rows.requireClaim(own.txn, token);
      if (stop !== undefined && disablesOnError) yield* change(own, oid, { isEnabled: false });
      yield* rows.writeClaim(own.txn, claim);
      if (stop !== undefined || phase !== 'connecting')
        yield* rows.countError(own.txn, phase === 'copying' ? 'sync' : 'apply');
      return claim.token;
    });
  }

  /** Clears `skipLsn` once the subscription has passed it. The worker keeps running. */
  clearPassedSkip(oid: number, signal: AbortSignal): Promise<void> {
    return this.#inTxn(signal, function* (own) {
      const skipLsn = subscriptionWithOid(yield* rolesOf(own.catalog), oid)?.skipLsn;
      const progress = new SubscriptionRows(oid).progress(own.txn);
      const { appliedLsn } = yield* own.catalog.withoutReadSet(progress);
      if (skipLsn !== undefined && skipLsn < appliedLsn)
        yield* change(own, oid, { skipLsn: undefined });
    });
  }

  #newClaim(): Claim {
    return { node: this.#kv.nodeId, token: this.#kv.uniqueInt().toString(36) };
  }

  async #inTxn<T>(signal: AbortSignal, work: (txn: Txn) => Steps<T>): Promise<T> {
    const options = { txnMaxBytes: TXN_BYTES, signal, retry: 'conflict' } as const;
    const [result, written] = await runTransaction(this.#kv, options, async (txn) => {
      const catalog = new TxnCatalog(txn, this.#kv, this.#cache, { signal });
      return [await run(work({ txn, catalog })), catalog] as const;
    });
    written.onCommitted();
    return result;
  }
}

function* rolesOf(catalog: TxnCatalog): Steps<RolesDescriptor> {
  const found = yield* catalog.descriptorInTxn(ROLES_ID);
  return found?.kind === 'roles' ? found : INITIAL_ROLES;
}

function* change({ txn, catalog }: Txn, oid: number, changes: Partial<Subscription>): Steps<void> {
  const roles = yield* rolesOf(catalog);
  const changed = withSubscription(roles, { ...must(subscriptionWithOid(roles, oid)), ...changes });
  const version = roles.version + 1;
  yield* wait(txn.bumpFence({ tableId: ROLES_ID, version, keepsReads: true }, ROLES_LOCK));
  yield* catalog.write({ ...changed, version });
}
