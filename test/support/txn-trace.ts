/**
 * Traces the transactions of a simulated cluster, one line per event: client requests and their replies, the entries
 * that leaders propose and apply, and lock waits. The trace does not affect the run. It wraps the nodes' public methods
 * without changing their behavior, and reads the Raft logs after each event.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { WaitReport } from '../../cluster/protocol/bodies/locks.ts';
import type { OpeningReply } from '../../cluster/protocol/bodies/opening-rounds.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { PrepareRequest, RangeRequest } from '../../cluster/protocol/requests.ts';
import type { RangeReply } from '../../cluster/protocol/replies.ts';
import { decodeCommand } from '../../cluster/replica/command.ts';
import type { Command } from '../../cluster/replica/command.ts';
import type { TransportError } from '../../cluster/transport/transport.ts';
import { txnNode } from '../../base/ids.ts';
import { isPromise } from '../../base/maybe-promise.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { must } from '../../base/assert.ts';
import type { Key, Span } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import type { EmbeddedCluster, Machine } from '../../src/app/sim/cluster.ts';
import { entryWords, itemOf, replyWords, requestWords, splitWord, timeWord } from './txn-format.ts';

interface Entry {
  readonly term: number;
  readonly command: Command;
}

/** A deadlock confirmation message. `rest` is the part of the cycle that remains to be checked. */
interface Confirmation {
  readonly rest: readonly string[];
}

interface RangeLog {
  appliedIndex: number;
  /** The term of the last leader that the trace has reported. */
  term: number;
  /** Entries that are proposed but not yet applied, by log index. */
  readonly open: Map<number, Entry>;
}

export class TxnTrace {
  readonly #cluster: EmbeddedCluster;
  /** The party on whose behalf the current call runs: a client, or the leader that handles a request. */
  readonly #party = new AsyncLocalStorage<string>();
  /** Client names, by transaction id and by attempt id. */
  readonly #names = new Map<string, string>();
  readonly #logs = new Map<number, RangeLog>();
  readonly #pendingRequests = new Map<
    RangeRequest,
    { readonly party: string; readonly from: number }
  >();
  /** Transactions whose commit request has been sent. The commit releases their locks. */
  readonly #committing = new Set<string>();
  #waits = new Set<string>();
  #reported = new Set<string>();
  #isLooking = false;
  lines: { readonly atMs: number; readonly text: string }[] = [];

  constructor(cluster: EmbeddedCluster) {
    this.#cluster = cluster;
    for (const machine of cluster.machines) this.#watch(machine);
    for (const { raft, state } of this.#leading()) {
      const { appliedIndex } = state;
      this.#logs.set(state.rangeId, { appliedIndex, term: raft.term, open: new Map() });
    }
  }

  print(text: string): void {
    // First report the log and lock events that led up to this one.
    if (!this.#isLooking) this.look();
    this.lines.push({ atMs: this.#cluster.world.nowMs, text });
  }

  /** True while a request has no reply or a proposed entry is not applied. */
  get isBusy(): boolean {
    return (
      this.#pendingRequests.size > 0 || [...this.#logs.values()].some(({ open }) => open.size > 0)
    );
  }

  as<T>(client: string, work: () => T): T {
    return this.#party.run(client, work);
  }

  /** Starts a new trace, discarding earlier lines. */
  begin(): void {
    this.lines = [];
    this.#reported = new Set();
  }

  /** Drops the pending requests of a node that was killed. */
  forget(node: number): void {
    for (const [request, { from }] of this.#pendingRequests)
      if (from === node) this.#pendingRequests.delete(request);
  }

  #watch({ node: started, id }: Machine): void {
    const { transport, store, clock } = must(started);
    const call = transport.call.bind(transport);
    transport.call = (to, method, body, options) => {
      const answer = call(to, method, body, options);
      if (method.name === 'range') this.#follow(id, body as RangeRequest, answer);
      if (method.name === 'snapshot.open')
        this.#followOpening(id, to, answer as Promise<OpeningReply | undefined>);
      return answer;
    };
    const cast = transport.cast.bind(transport);
    transport.cast = (to, method, body) => {
      if (method.name === 'range') this.#ask(id, body as RangeRequest);
      if (method.name === 'deadlock.waits') this.#reportWaits(id, body as WaitReport);
      if (method.name === 'deadlock.confirm')
        this.#reportConfirmation(id, to, body as Confirmation);
      cast(to, method, body);
    };
    const handle = store.handle.bind(store);
    store.handle = (request, ...rest) => {
      const party = this.#party.getStore();
      const range = this.#nameOf(request.rangeId);
      const reply = this.#party.run(range, () => handle(request, ...rest));
      if (request.kind === 'prepare') this.#noteLate(request, reply);
      if (party !== undefined) this.#follow(id, request, reply);
      if (isPromise(reply)) this.#noteBlockingPrepares(request);
      return reply;
    };
    const gather = clock.tryGather.bind(clock);
    clock.tryGather = () => {
      const gathered = gather();
      const party = this.#party.getStore();
      if (party === undefined || !isPromise(gathered)) return gathered;
      this.print(`${party} gathers the quorum clock`);
      return gathered.then((ts) => {
        this.print(`${party} has gathered ${timeWord(ts)}`);
        return ts;
      });
    };
  }

  /* ---------- Requests ---------- */

  #ask(node: number, request: RangeRequest): string | undefined {
    const party = this.#party.getStore() ?? `node ${node}`;
    const owner = 'attemptId' in request ? (this.#names.get(request.attemptId) ?? party) : party;
    const range = this.#spanOf(request.rangeId);
    const words = requestWords(
      request,
      owner === party ? 'the transaction' : `${owner}'s transaction`,
      range,
    );
    if (words === undefined) return undefined;
    if ('txnId' in request && request.kind !== 'release') this.#names.set(request.txnId, party);
    if (request.kind === 'prepare' || request.kind === 'run') {
      this.#names.set(request.attemptId, party);
      this.#committing.add(request.txnId);
    }
    if (request.kind === 'release' && this.#committing.has(request.txnId)) return undefined;
    this.print(`${party} -> ${this.#nameOf(request.rangeId)}: ${words}`);
    return party;
  }

  #follow(node: number, request: RangeRequest, answer: RangeReply | Promise<unknown>): void {
    const party = this.#ask(node, request);
    if (party === undefined) return;
    const range = this.#nameOf(request.rangeId);
    const print = (reply: unknown): void => {
      this.#pendingRequests.delete(request);
      const words = replyWords(request, reply as RangeReply);
      if (words !== undefined) this.print(`${range} -> ${party}: ${words}`);
    };
    if (!isPromise(answer)) {
      print(answer);
      return;
    }
    this.#pendingRequests.set(request, { party, from: node });
    answer.then(print, (error: unknown) => {
      this.#pendingRequests.delete(request);
      const { code, message } = error as TransportError;
      if (code === 'aborted') this.print(`${party} cancels the request to ${range}`);
      else this.print(`${party} gets no reply from ${range}: ${message}`);
    });
  }

  #followOpening(from: number, to: number, answer: Promise<OpeningReply | undefined>): void {
    this.print(`node ${from} -> node ${to}: read your clock, and close your ranges`);
    const print = (reply: OpeningReply | undefined): void => {
      if (reply === undefined) return;
      const closed = reply.closed.map(({ rangeId }) => this.#nameOf(rangeId)).join(', ');
      this.print(
        `node ${to} -> node ${from}: has seen ${timeWord(reply.highestSeen)}; ${closed || 'nothing'} is closed at ${timeWord(reply.ts)}`,
      );
    };
    answer.then(print, () => undefined);
  }

  #reportWaits(from: number, { waits }: WaitReport): void {
    for (const { waiters, holders } of waits) {
      const [these, those] = [waiters, holders].map((ids) => this.#namesOf(ids).join(' and '));
      const text = `node ${from} -> all nodes: ${these} waits for ${those}`;
      // Nodes broadcast their waits repeatedly, so report each one only once.
      if (!this.#reported.has(text)) this.print(text);
      this.#reported.add(text);
    }
  }

  #reportConfirmation(from: number, to: number, { rest }: Confirmation): void {
    const names = this.#namesOf(rest).join(' waits for ');
    const text = rest.length > 1 ? `check that ${names}` : `the cycle is real, abort ${names}`;
    this.print(`node ${from} -> node ${to}: ${text}`);
  }

  #namesOf(txnIds: readonly string[]): string[] {
    return txnIds.map((txnId) => this.#names.get(txnId) ?? '');
  }

  /** Reports a prepare request that arrives after its gateway was killed. */
  #noteLate(request: PrepareRequest, reply: MaybePromise<RangeReply>): void {
    if (this.#cluster.at(txnNode(request.txnId)).node !== undefined) return;
    const range = this.#nameOf(request.rangeId);
    const name = this.#names.get(request.txnId) ?? '';
    const words = requestWords(request, 'the transaction', this.#spanOf(request.rangeId));
    this.print(`${range} receives a late request from ${name}: ${words ?? ''}`);
    if (isPromise(reply)) return;
    this.print(`${range} would reply: ${replyWords(request, reply) ?? ''}`);
  }

  /** Reports the prepared but undecided transactions that block a read. */
  #noteBlockingPrepares(request: RangeRequest): void {
    if (request.kind !== 'get' && request.kind !== 'scan') return;
    const isSame = (asked: RangeRequest): boolean =>
      asked.kind === request.kind && asked.rangeId === request.rangeId && asked.ts === request.ts;
    const [, reader] = [...this.#pendingRequests].find(([asked]) => isSame(asked)) ?? [];
    if (reader === undefined) return;
    const isRead = (key: Key): boolean =>
      request.kind === 'get' ? request.keys.includes(key) : spanContains(request.span, key);
    const led = [...this.#leading()].find(({ state }) => state.rangeId === request.rangeId);
    for (const { attemptId, writes, ts } of led?.state.prepared.values() ?? []) {
      const read = writes.filter(({ key }) => isRead(key));
      const isLater = request.ts > 0 && request.openedBy === undefined && ts > request.ts;
      if (read.length === 0 || isLater) continue;
      const items = read.map(({ key }) => itemOf(key)).join(', ');
      this.print(
        `${this.#nameOf(request.rangeId)} makes ${reader.party} wait for ` +
          `${this.#names.get(attemptId) ?? ''}, who has prepared ${items} at ${timeWord(ts)}`,
      );
    }
  }

  /* ---------- Logs and locks ---------- */

  /** Reports changes in the Raft logs and lock queues. Call this after each simulation event. */
  look(): void {
    this.#isLooking = true;
    this.#lookAtLogs();
    this.#lookAtQueues();
    this.#isLooking = false;
  }

  #lookAtLogs(): void {
    for (const { id, raft, state } of this.#leading()) {
      const log = this.#logs.getOrInsertComputed(state.rangeId, () => ({
        appliedIndex: state.appliedIndex,
        term: 0,
        open: new Map(),
      }));
      const range = this.#nameOf(state.rangeId);
      for (const { index, term, data } of raft.entriesAfter(log.appliedIndex)) {
        if (log.open.get(index)?.term === term) continue;
        const command = decodeCommand(data);
        log.open.set(index, { term, command });
        const words = entryWords(command, state.descriptor, (txn) => this.#names.get(txn));
        if (words !== undefined) this.print(`${range} proposes ${words}`);
      }
      for (const [index, { command, term }] of log.open) {
        if (index > state.appliedIndex) continue;
        log.open.delete(index);
        log.appliedIndex = index;
        const words = entryWords(command, state.descriptor, (txn) => this.#names.get(txn));
        // Omit the entry's details, which were reported when it was proposed.
        if (words !== undefined)
          this.print(`${range} applies ${words.split(/ at <|:|,/)[0] ?? ''}`);
        if (command.kind !== 'noop' || term === log.term) continue;
        log.term = term;
        this.print(`node ${id} leads ${range}`);
      }
    }
  }

  *#leading(): Generator<Group & { readonly id: number }> {
    for (const machine of this.#cluster.machines) {
      for (const { raft, state } of groupsOf(machine)) {
        if (raft.isLeader) yield { id: machine.id, raft, state };
      }
    }
  }

  #lookAtQueues(): void {
    const waits = new Set<string>();
    for (const { node } of this.#cluster.machines) {
      for (const { key, holders, waiting } of node?.kv.lockQueues() ?? []) {
        const item = itemOf(key);
        const names = holders.map(({ id }) => this.#names.get(id) ?? '').join(' and ');
        for (const { id } of item === undefined ? [] : waiting) {
          waits.add(
            `${this.#names.get(id) ?? ''} waits for ${names}, who has locked ${item ?? ''}`,
          );
        }
      }
    }
    for (const wait of waits) if (!this.#waits.has(wait)) this.print(wait);
    this.#waits = waits;
  }

  /** Names a range by the first letter of its start key. The first range is A. */
  #nameOf(rangeId: number): string {
    return (splitWord(this.#spanOf(rangeId).start)[0] ?? 'a').toUpperCase();
  }

  #spanOf(rangeId: number): Span {
    const groups = this.#cluster.machines.flatMap(groupsOf);
    return must(groups.find(({ state }) => state.rangeId === rangeId)).state.descriptor;
  }
}

type Group = Pick<RaftGroup, 'raft' | 'state'>;

function groupsOf({ node }: Machine): readonly Group[] {
  return node === undefined ? [] : [...node.store.groups()];
}
