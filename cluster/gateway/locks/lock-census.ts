/**
 * Row locks of transactions that are over (TXN-6: a transaction's locks end with it). Its gateway tells the leaders
 * when it ends, but frames get lost, and one that asks for a lock may come again when all is over. So a leader asks the
 * gateways now and then about the transactions that have held locks for a while, and is told of those that nobody
 * knows. So does one that has them from the leader before it, or by a split: then the transaction's gateway learns
 * where they are, for the end.
 */
import { Cancellation } from '../../../src/base/cancellation.ts';
import { ChurnMap } from '../../../src/base/churn-map.ts';
import type { NodeId, RangeId, TxnId } from '../../../src/base/ids.ts';
import type { LockGroup } from '../../../src/kv/kv-hold.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { RangeSender } from '../routing/range-sender.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Grants } from './grants.ts';

const METHOD = 'lock.census';
/** Asked about at a time; the others will be asked about when these are gone. */
const TXNS_MAX = 1000;

/** Sent as it is, under these names. */
interface CensusBody {
  readonly rangeId: number;
  readonly lockIds: readonly string[];
}

export class LockCensus {
  readonly #self: NodeId;
  readonly #sender: RangeSender;
  readonly #transport: Transport;
  readonly #router: RangeRouter;
  /** Transactions of this gateway that may hold locks, and where; or what cancels one that is a single request. */
  readonly #txns = new ChurnMap<TxnId, Grants | Cancellation>();

  constructor(ports: {
    self: NodeId;
    sender: RangeSender;
    router: RangeRouter;
    transport: Transport;
  }) {
    this.#self = ports.self;
    this.#sender = ports.sender;
    this.#router = ports.router;
    this.#transport = ports.transport;
    ports.transport.register(METHOD, (body, { from }) => this.#onAsked(from, body as CensusBody));
  }

  /** Before a transaction's first request for a lock leaves. */
  enter(txnId: TxnId, owner: Grants | Cancellation): void {
    this.#txns.set(txnId, owner);
  }

  /** Of the session that has, or may have, the locks. */
  groupOf(txnId: TxnId): LockGroup | undefined {
    const owner = this.#txns.get(txnId);
    return owner instanceof Cancellation ? undefined : owner?.group;
  }

  /** Ids that may hold locks, each with the other id under which its session waits now. */
  waitingAliases(): [TxnId, TxnId][] {
    const aliases: [TxnId, TxnId][] = [];
    for (const txnId of this.#txns.keys()) {
      const waitsAs = this.groupOf(txnId)?.waiting as TxnId | undefined;
      if (waitsAs !== undefined && waitsAs !== txnId) aliases.push([txnId, waitsAs]);
    }
    return aliases;
  }

  /** As `KvClient.txnIds`. */
  idsByOwner(): ReadonlyMap<unknown, readonly string[]> {
    const found = new Map<unknown, string[]>();
    for (const [txnId, entered] of this.#txns) {
      const owner = entered instanceof Cancellation ? entered : entered.group;
      if (owner === undefined) continue;
      const known = found.get(owner);
      if (known === undefined) found.set(owner, [txnId]);
      else known.push(txnId);
    }
    return found;
  }

  leave(txnId: TxnId): void {
    this.#txns.delete(txnId);
  }

  /** The leader's side. */
  ask(gateway: NodeId, range: RangeId, txnIds: readonly TxnId[]): void {
    const body: CensusBody = { rangeId: range, lockIds: txnIds.slice(0, TXNS_MAX) };
    if (gateway === this.#self) this.#onAsked(this.#self, body);
    else this.#transport.cast(gateway, METHOD, body);
  }

  /** Whoever asks is the one that holds them. */
  #onAsked(leader: NodeId, { rangeId, lockIds }: CensusBody): void {
    this.#router.noteLeader(rangeId, leader);
    for (const txnId of lockIds as readonly TxnId[]) {
      const owner = this.#txns.get(txnId);
      if (owner !== undefined && !(owner instanceof Cancellation)) owner.noteHeldAt(rangeId);
      if (owner !== undefined) continue;
      this.#sender.cast(leader, { kind: 'release', rangeId, generation: 0, txnId });
    }
  }
}
