/** etcd's Lock and Election services. A lock is an election whose candidates have no value. */
import { NO_BYTES } from '../../../../sql/coord/keys/key-tables.ts';
import { abandon } from '../../../../base/maybe-promise.ts';
import type { Headed, LeaderKey, LeaderResponse, ResponseStream } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { candidateKey, Candidates, isCreatedAt, keyRequest, putOf } from './candidates.ts';
import type { KvService } from './kv-service.ts';
import type { LeaseService } from './lease-service.ts';
import { Observer } from './observer.ts';
import type { Caller, StoreHost } from './store-host.ts';

/** As in etcd, a candidate without a lease gets one with this TTL, which is never renewed. */
const DEFAULT_TTL_SECONDS = 60;

interface Candidacy {
  readonly name: Uint8Array;
  readonly lease: bigint;
  /** Absent for a lock. */
  readonly value?: Uint8Array;
}

export class ElectionService {
  readonly #host: StoreHost;
  readonly #kv: KvService;
  readonly #leases: LeaseService;

  constructor(host: StoreHost, kv: KvService, leases: LeaseService) {
    this.#host = host;
    this.#kv = kv;
    this.#leases = leases;
  }

  async campaign(request: Candidacy, caller: Caller): Promise<Headed & { leader: LeaderKey }> {
    const { name, value } = request;
    await this.#host.recheck(caller, 'rawd');
    const lease =
      request.lease || (await this.#leases.grant({ id: 0n, ttl: DEFAULT_TTL_SECONDS }, caller)).id;
    const key = candidateKey(name, lease);
    const { writtenAt, inherited } = await this.#enqueue(key, value, lease, caller);
    const candidates = new Candidates(this.#host, caller, name);
    try {
      const turn = await candidates.waitForTurn(key, writtenAt);
      await this.#host.recheck(caller, 'rawd');
      const leader = { name, key, rev: turn.createRevision, lease };
      return { header: { revision: turn.revision }, leader };
    } catch (error) {
      // If this fails too, the key stays until its lease ends.
      abandon(this.#kv.txnAsNode(candidates.withdrawal(key, writtenAt, inherited)));
      throw error;
    }
  }

  /** Creates the candidate's key, or writes it again. The new revision keeps earlier calls from withdrawing it. */
  async #enqueue(
    key: Uint8Array,
    value: Uint8Array | undefined,
    lease: bigint,
    caller: Caller,
  ): Promise<{ writtenAt: number; inherited: number | undefined }> {
    for (let inherited: number | undefined; ;) {
      const request = {
        compare: [isCreatedAt(key, inherited ?? 0)],
        success: [putOf(key, inherited === undefined ? (value ?? NO_BYTES) : value, lease)],
        failure: [{ requestRange: keyRequest(key) }],
      };
      const { succeeded, header, responses } = await this.#kv.txn(request, caller);
      if (succeeded) return { writtenAt: header.revision, inherited };
      inherited = responses[0]?.responseRange?.kvs[0]?.createRevision;
      // A call that was delayed until its client gave up must not take the entry from the client's retry.
      caller.signal.throwIfAborted();
    }
  }

  async unlock(key: Uint8Array, caller: Caller): Promise<Headed> {
    const request = { key, rangeEnd: NO_BYTES, prevKv: false };
    return { header: (await this.#kv.deleteRange(request, caller)).header };
  }

  async proclaim(
    leader: LeaderKey | undefined,
    value: Uint8Array,
    caller: Caller,
  ): Promise<Headed> {
    const { key, rev, lease } = required(leader);
    const success = [putOf(key, value, lease)];
    const request = { compare: [isCreatedAt(key, rev)], success, failure: [] };
    const { header, succeeded } = await this.#kv.txn(request, caller);
    if (!succeeded) throw new EtcdError('UNKNOWN', 'election: not leader');
    return { header };
  }

  async resign(leader: LeaderKey | undefined, caller: Caller): Promise<Headed> {
    const { key, rev } = required(leader);
    const success = [{ requestDeleteRange: { key, rangeEnd: NO_BYTES, prevKv: false } }];
    const request = { compare: [isCreatedAt(key, rev)], success, failure: [] };
    return { header: (await this.#kv.txn(request, caller)).header };
  }

  async leader(name: Uint8Array, caller: Caller): Promise<LeaderResponse> {
    const { kvs, snapshot } = await new Candidates(this.#host, caller, name).read('winner');
    const [kv] = kvs;
    if (kv === undefined) throw new EtcdError('UNKNOWN', 'election: no leader');
    return { header: { revision: snapshot.revision }, kv };
  }

  observe(
    name: Uint8Array,
    responses: ResponseStream<LeaderResponse>,
    caller: Caller,
  ): Promise<never> {
    return new Observer(this.#host, responses, caller, name).run();
  }
}

function required(leader: LeaderKey | undefined): LeaderKey {
  if (leader === undefined) throw new EtcdError('UNKNOWN', '"leader" field must be provided');
  return leader;
}
