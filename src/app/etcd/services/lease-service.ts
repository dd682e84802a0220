/** etcd's Lease service, over the leases of the `coord` extension. */
import { KeyError } from '../../../../sql/coord/keys/key-errors.ts';
import type { LeaseCaller, Leases } from '../../../../sql/coord/leases/lease-api.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { abandon } from '../../../../base/maybe-promise.ts';
import { run } from '../../../../base/steps.ts';
import type {
  Headed,
  LeaseId,
  LeaseTimeToLiveResponse,
  LeaseWithTtl,
  RequestStream,
  ResponseStream,
} from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { permissionDenied } from './service-errors.ts';
import type { Caller, KeyStore, StoreHost } from './store-host.ts';
import { threshold } from '../../../../base/thresholds.ts';

const TTL_MIN_SECONDS = 2;
const TTL_MAX_SECONDS = 9_000_000_000;
/** The renewals of one stream run concurrently, up to this many, and are answered in order. */
const RENEWALS_MAX = threshold('lease-service.RENEWALS_MAX', 1024, 1);
const RENEWAL_BYTES = 2048;
/** The memory of a lease in a listing, with its encoding. */
const LISTED_LEASE_BYTES = 128;
/** The memory of one batch of the scan for a listing. */
const LISTING_BYTES = 200 * 1024;

type LeaseWork<T> = (leases: Leases, owner: LeaseCaller, store: KeyStore) => Promise<T>;

export class LeaseService {
  readonly #host: StoreHost;
  readonly #leasesOf: (database: number) => Leases;

  constructor(host: StoreHost, leasesOf: (database: number) => Leases) {
    this.#host = host;
    this.#leasesOf = leasesOf;
  }

  grant(request: LeaseWithTtl, caller: Caller): Promise<Headed & LeaseWithTtl> {
    return this.#call(caller, '', async (leases, owner, store) => {
      if (request.ttl > TTL_MAX_SECONDS) throw ttlTooLarge();
      const ttl = Math.max(request.ttl, TTL_MIN_SECONDS);
      const id = await leases.grant(owner, ttl * 1000, request.id === 0n ? undefined : request.id);
      if (id === undefined)
        throw new EtcdError('FAILED_PRECONDITION', 'etcdserver: lease already exists');
      return { header: await headerOf(store), id, ttl };
    });
  }

  async revoke({ id }: LeaseId, caller: Caller): Promise<Headed> {
    // Revoking a lease deletes its keys.
    await this.#host.confirm(caller);
    return this.#call(caller, '', async (leases, owner, store) => {
      if (!(await leases.revoke(owner, id))) throw new KeyError('lease_not_found');
      return { header: await headerOf(store) };
    });
  }

  keepAlive(
    responses: ResponseStream<Headed & LeaseWithTtl>,
    caller: Caller,
  ): RequestStream<LeaseId> {
    let answered = Promise.resolve();
    let unanswered = 0;
    let hasFailed = false;
    const { calls } = this.#host.memory;
    const answer = async (
      renewal: Promise<Headed & LeaseWithTtl>,
      bytes: number,
    ): Promise<void> => {
      try {
        if (!hasFailed && !responses.send(await renewal)) await responses.drained();
      } catch (error) {
        hasFailed = true;
        responses.end(error);
      }
      unanswered--;
      calls.giveBack(bytes);
    };
    return {
      onRequest: ({ id }) => {
        const renewal = this.#renew(id, caller);
        abandon(renewal);
        // Without spare memory, the stream has one renewal at a time.
        const bytes = calls.take(RENEWAL_BYTES, false) ? RENEWAL_BYTES : 0;
        answered = answered.then(() => answer(renewal, bytes));
        return ++unanswered < RENEWALS_MAX.value && bytes > 0 ? undefined : answered;
      },
      onEnd: () => {
        void answered.then(() => {
          if (!hasFailed) responses.end();
        });
      },
    };
  }

  timeToLive(id: bigint, wantsKeys: boolean, caller: Caller): Promise<LeaseTimeToLiveResponse> {
    return this.#call(caller, wantsKeys ? 'r' : '', async (leases, owner, store) => {
      const state = await leases.describe(owner, id);
      const header = await headerOf(store);
      if (state === undefined) return { header, id, ttl: -1, grantedTtl: 0, keys: [] };
      const keys = wantsKeys ? await run(store.reads.keysOfLease(id, caller)) : [];
      const ttl = Math.floor(Math.min(state.remainingMs, state.ttlMs) / 1000);
      return { header, id, ttl, grantedTtl: Math.floor(state.ttlMs / 1000), keys };
    });
  }

  list(caller: Caller): Promise<Headed & { readonly leases: readonly LeaseId[] }> {
    return this.#call(caller, '', async (leases, owner, store) => {
      caller.memory?.add(LISTING_BYTES);
      const ids = await leases.list(owner, () => caller.memory?.add(LISTED_LEASE_BYTES));
      return { header: await headerOf(store), leases: ids.map((id) => ({ id })) };
    });
  }

  /** A TTL of 0 tells the client that the lease has ended. */
  #renew(id: bigint, caller: Caller): Promise<Headed & LeaseWithTtl> {
    return this.#call(caller, '', async (leases, owner, { reads }) => {
      const ttl = Math.floor(((await leases.renew(owner, id)) ?? 0) / 1000);
      return { header: { revision: reads.knownRevision }, id, ttl };
    });
  }

  #call<T>(caller: Caller, privileges: string, work: LeaseWork<T>): Promise<T> {
    return this.#host.call(caller, privileges, async (store, { oid }) => {
      const owner = { roleOid: oid, signal: caller.signal };
      try {
        return await work(this.#leasesOf(store.database), owner, store);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        if (error.sqlState === SQLSTATE.INSUFFICIENT_PRIVILEGE) throw permissionDenied();
        throw error.sqlState === SQLSTATE.INVALID_PARAMETER_VALUE ? ttlTooLarge() : error;
      }
    });
  }
}

/** The call has already taken effect, so it must not fail for lack of a revision. */
async function headerOf({ reads }: KeyStore): Promise<Headed['header']> {
  try {
    return { revision: (await reads.position()).revision };
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return { revision: reads.knownRevision };
  }
}

function ttlTooLarge(): EtcdError {
  return new EtcdError('OUT_OF_RANGE', 'etcdserver: too large lease TTL');
}
