/** Evaluates a request of a traced transaction, and reports its waits, its sync and its replication with the reply. */
import type { Cancellation } from '../../base/cancellation.ts';
import type { Clock } from '../../base/env/env.ts';
import type { NodeId, TxnId } from '../../base/ids.ts';
import { rangeId, txnNode } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type {
  LeaderEvent,
  LeaderReport,
  Blocker,
  LeaderStep,
  RequestObserver,
} from '../protocol/bodies/traces.ts';
import type { RangeRequest } from '../protocol/requests.ts';
import type { TracedReply } from '../protocol/replies.ts';
import type { RaftGroup } from './raft-group.ts';
import type { Store } from './store.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import { BLOCKERS_MAX } from '../../base/trace.ts';

/** Further waits of one request are only counted. */
const WAITS_MAX = 64;

interface TracePorts {
  readonly store: Store;
  readonly clock: Clock;
  readonly transport: Transport;
}

export function handleTraced(
  { store, clock, transport }: TracePorts,
  request: RangeRequest,
  cancellation: Cancellation | undefined,
  from?: NodeId,
): MaybePromise<TracedReply> {
  const observer = new Observer(clock, transport, store.group(rangeId(request.rangeId)));
  const observed = Object.assign({}, request, { observer });
  return thenMaybe(store.answer(observed, cancellation, from), (reply) => ({
    reply,
    report: observer.report(),
  }));
}

class Observer implements RequestObserver {
  readonly #clock: Clock;
  readonly #transport: Transport;
  readonly #group: RaftGroup | undefined;
  readonly #arrivalMs: number;
  readonly #events: (Pick<LeaderEvent, 'name' | 'blockers'> & {
    startMs: number;
    endMs?: number;
  })[] = [];
  #droppedCount = 0;
  #proposedMs = 0;
  #hasReplied = false;

  constructor(clock: Clock, transport: Transport, group: RaftGroup | undefined) {
    this.#clock = clock;
    this.#transport = transport;
    this.#group = group;
    this.#arrivalMs = clock.monotonicMs();
  }

  watch({ name, blockers: blockersOf }: LeaderStep, work: unknown): void {
    if (!(work instanceof Promise)) return;
    if (this.#events.length >= WAITS_MAX) {
      this.#droppedCount++;
      return;
    }
    const blockers =
      blockersOf &&
      [...new Set(blockersOf())].slice(0, BLOCKERS_MAX).map((id) => this.#identify(id as TxnId));
    const event = { name, blockers, startMs: this.#clock.monotonicMs() };
    this.#events.push(event);
    const end = (): unknown => Object.assign(event, { endMs: this.#clock.monotonicMs() });
    work.then(end, end);
  }

  /** Only its gateway knows a transaction's session. The request does not wait for that answer. */
  #identify(txnId: TxnId): Blocker {
    const blocker: Blocker = { node: txnNode(txnId) };
    void this.#transport
      .askAll([txnNode(txnId)], MESSAGES.lockSession, txnId)
      .then(([processId]) => (blocker.processId = processId ?? undefined));
    return blocker;
  }

  onProposal(command: object): void {
    this.#proposedMs = this.#clock.monotonicMs();
    const group = this.#group;
    group?.watchSyncs(() => {
      if (this.#hasReplied) return true;
      const index = group.replica.leaderState?.indexOf(command);
      if (index === undefined || group.raft.status().persistedIndex < index) return false;
      this.#addSinceProposal('sync');
      return true;
    });
  }

  onApplied(): void {
    this.#addSinceProposal('replicate');
  }

  #addSinceProposal(name: LeaderEvent['name']): void {
    this.#events.push({ name, startMs: this.#proposedMs, endMs: this.#clock.monotonicMs() });
  }

  /** A wait that the request has abandoned ends with the reply. */
  report(): LeaderReport {
    this.#hasReplied = true;
    const nowMs = this.#clock.monotonicMs();
    return {
      elapsedMs: nowMs - this.#arrivalMs,
      events: this.#events.map(({ name, blockers, startMs, endMs = nowMs }) => ({
        name,
        blockers,
        offsetMs: startMs - this.#arrivalMs,
        durationMs: endMs - startMs,
      })),
      droppedCount: this.#droppedCount,
    };
  }
}
