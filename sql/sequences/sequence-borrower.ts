/**
 * The borrowing side of sequence loans (TXN-37, sequence-lender.ts). A node borrows a sequence while any of its
 * transaction blocks expects to use it. All its sessions then take their values from the loan, without a message.
 *
 * The node hands out a value only while the loan is open and has not expired. It counts the loan's time from before its
 * request, so the loan expires here before it does at the lender.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { appended } from '../../base/short-list.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { SessionEnv, SessionTimer } from '../exec/session-env.ts';
import { readClocks, timeLeftMs } from './lease-time.ts';
import type { TakenNumbers } from './sequence-numbers.ts';
import { numbersAfter } from './sequence-numbers.ts';
import type { LoanAnswer, LoanTerms, LoanUse } from './sequence-questions.ts';
import { LOAN_PAUSE_MS, SEQUENCE_QUESTIONS } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

/** How many pauses and ended loans are remembered. */
const REMEMBERED_MAX = threshold('sequence-borrower.REMEMBERED_MAX', 1024, 1);

export interface WantedSequence {
  /** The key of the sequence's row. */
  readonly key: Key;
  readonly descriptor: SequenceDescriptor;
}

interface Loan extends WantedSequence {
  readonly id: string;
  readonly lender: NodeId;
  /** This node's clocks just before its request. */
  readonly asked: { readonly ts: Timestamp; readonly ms: number; readonly bootMs: number };
  /** Undefined until the lender has answered. */
  terms: LoanTerms | undefined;
  answered: Promise<void> | undefined;
  used: number;
  timer: SessionTimer | undefined;
}

/** Exists while a block expects to use the sequence. */
interface Demand {
  sequence: WantedSequence;
  blocks: number;
  loan: Loan | undefined;
  /** True if the last loan has only run out of time, so that another one will probably be granted. */
  hasExpired: boolean;
}

export class SequenceBorrower {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  readonly #demands = new Map<Key, Demand>();
  readonly #pausedUntilMs = new LruCache<Key, number>(REMEMBERED_MAX.value);
  /** The number of used values of recent loans. A recall may overtake the message that has returned the loan. */
  readonly #ended = new LruCache<string, number>(REMEMBERED_MAX.value);

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  /** Borrows the sequences that this node lacks, without waiting. The caller must call `release` once. */
  borrow(sequences: readonly WantedSequence[]): void {
    const demands = sequences.map((sequence) => {
      const demand = this.#demands.getOrInsertComputed(sequence.key, () => ({
        sequence,
        blocks: 0,
        loan: undefined,
        hasExpired: false,
      }));
      demand.sequence = sequence;
      demand.blocks++;
      return demand;
    });
    this.#request(demands);
  }

  /** Returns the loans that no other block expects to use. */
  release(sequences: readonly WantedSequence[]): void {
    let loans: Loan[] = [];
    for (const { key } of sequences) {
      const demand = this.#demands.get(key);
      if (demand === undefined || --demand.blocks > 0) continue;
      this.#demands.delete(key);
      if (demand.loan !== undefined) loans = appended(loans, demand.loan);
    }
    if (loans.length > 0) void this.#return(loans);
  }

  /** Takes `count` values from a loan. Returns undefined if the caller must ask the sequence's leader instead. */
  take(
    key: Key,
    descriptor: SequenceDescriptor,
    count: number,
  ): MaybePromise<TakenNumbers | undefined> {
    const demand = this.#demands.get(key);
    if (demand === undefined) return undefined;
    if (demand.hasExpired) this.#request([...this.#demands.values()].filter((d) => d.hasExpired));
    const answered = demand.loan?.answered;
    return answered === undefined
      ? this.#takeFrom(demand.loan, descriptor, count)
      : answered.then(() => this.#takeFrom(this.#demands.get(key)?.loan, descriptor, count));
  }

  /** Returns the sequence's loan, if there is one. Resolves when the lender has it back, or has not replied. */
  returnEarly(key: Key): Promise<unknown> | undefined {
    const loan = this.#demands.get(key)?.loan;
    return loan && this.#return([loan]);
  }

  answerRecall(id: string): LoanUse {
    const loan = [...this.#demands.values()].find((each) => each.loan?.id === id)?.loan;
    if (loan !== undefined) {
      this.#pause(loan.key);
      this.#end(loan);
    }
    return { id, used: this.#ended.get(id) };
  }

  #takeFrom(
    loan: Loan | undefined,
    descriptor: SequenceDescriptor,
    count: number,
  ): TakenNumbers | undefined {
    if (loan?.terms === undefined) return undefined;
    const { terms, asked, lender, used } = loan;
    const isUsable = descriptor.version === loan.descriptor.version && used + count <= terms.count;
    if (!isUsable || this.#timeLeftMs(loan, terms) <= 0) {
      void this.#return([loan]);
      return undefined;
    }
    reached('sequence: a value came from a loan');
    const first = terms.first + BigInt(used) * descriptor.increment;
    const values = numbersAfter(descriptor, { last: first, isCalled: false }, count);
    loan.used += count;
    return { values, takeId: terms.takeId, from: lender, askedAt: asked.ts };
  }

  #timeLeftMs({ asked }: Loan, { durationMs }: LoanTerms): number {
    if (isBroken('TXN-37 expiry')) return 60_000;
    return timeLeftMs(asked, durationMs, readClocks(this.#env));
  }

  #request(demands: readonly Demand[]): void {
    const kv = this.#kv;
    if (!kv.usesLeases || !kv.shortcuts['sequence-loans']) return;
    const asked = { ts: kv.now(), ...readClocks(this.#env) };
    let loans: Loan[] = [];
    for (const demand of demands) {
      const { key, descriptor } = demand.sequence;
      demand.hasExpired = false;
      if (demand.loan !== undefined || asked.ms < (this.#pausedUntilMs.get(key) ?? 0)) continue;
      const lender = kv.leaderOf(key);
      if (lender === undefined || lender === kv.nodeId) continue;
      const id = kv.uniqueInt().toString(36);
      const unanswered = { terms: undefined, answered: undefined, used: 0, timer: undefined };
      demand.loan = { key, descriptor, id, lender, asked, ...unanswered };
      loans = appended(loans, demand.loan);
    }
    if (loans.length === 0) return;
    for (const [lender, own] of byLender(loans)) {
      const wanted = own.map(({ id, key, descriptor }) => ({
        id,
        key,
        version: descriptor.version,
      }));
      const answered = kv.peers
        .askPeer(lender, SEQUENCE_QUESTIONS.borrow, { borrower: kv.nodeId, wanted })
        .then((answers) => own.forEach((loan, i) => this.#onAnswer(loan, answers?.[i])));
      for (const loan of own) loan.answered = answered;
    }
  }

  #onAnswer(loan: Loan, answer: LoanAnswer | undefined): void {
    loan.answered = undefined;
    const demand = this.#demands.get(loan.key);
    if (answer === undefined || answer === 'busy') this.#pause(loan.key);
    if (demand?.loan !== loan) return;
    if (typeof answer !== 'object') {
      // Without an answer, the loan may have been granted.
      if (answer === undefined) void this.#return([loan]);
      else this.#end(loan);
      return;
    }
    loan.terms = answer;
    const leftMs = this.#timeLeftMs(loan, answer);
    if (leftMs <= 0) this.#pause(loan.key);
    loan.timer = this.#env.scheduler.after(Math.max(0, leftMs), () => {
      demand.hasExpired = true;
      void this.#return([loan]);
    });
  }

  #return(loans: readonly Loan[]): Promise<unknown> {
    for (const loan of loans) this.#end(loan);
    const returning = Array.from(byLender(loans), ([lender, own]) =>
      this.#kv.peers.askPeer(lender, SEQUENCE_QUESTIONS.returnLoans, {
        loans: own.map(({ id, key, used }) => ({ id, key, used })),
      }),
    );
    return Promise.all(returning);
  }

  #end(loan: Loan): void {
    const demand = this.#demands.get(loan.key);
    if (demand?.loan === loan) demand.loan = undefined;
    loan.timer?.cancel();
    this.#ended.set(loan.id, loan.used);
  }

  #pause(key: Key): void {
    this.#pausedUntilMs.set(key, this.#env.clock.monotonicMs() + LOAN_PAUSE_MS);
  }
}

function byLender(loans: readonly Loan[]): Map<NodeId, Loan[]> {
  return Map.groupBy(loans, ({ lender }) => lender);
}
