/** Counts what the rounds really exercised. A checker that passes without using a mechanism says nothing about it. */
import type { Counters } from '../../base/counters.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { PROBES } from '../../base/sim-hooks/probe.ts';
import { THEMES } from './generator.ts';
import { transactionsOf } from './history.ts';
import type { Recording } from './player.ts';

/** The counters of the routes, and of the mechanisms that hide or prevent conflicts. */
export const COUNTERS = [
  'routeLatestRow',
  'routeRowAtLeader',
  'routeRowInOwnTxn',
  'routeRowInBlock',
  'routeRowWithCommit',
  'routeLatestRead',
  'routeImplicitTxn',
  'routeBlock',
  'sqlPipelined',
  'txnsTwoPhase',
  'txnRetries',
  'txnsReplayed',
  'statementRestarts',
  'deferralsUndone',
  'locksOptimistic',
  'txnsOptimisticFailed',
  'deadlocks',
  'lockWaits',
  'reservationWaits',
  'reservationTimeouts',
] as const satisfies readonly (keyof Counters)[];

const SQL_PROBES = PROBES.filter((probe) => /^(replay|filter|reservation):/.test(probe));
const RARE_PROBE: Probe = 'filter: a changed index entry was judged by its row';
const MOVES = THEMES.flatMap(({ name, moves, changes }) =>
  Object.keys({ ...moves, ...changes }).map((move) => `${name}: ${move}`),
);
const FORMS = ['simple', 'execute', 'unnamed', 'named'].flatMap((form) =>
  ['alone', 'with others', 'pipelined'].map((how) => `form: ${form}, ${how}`),
);
const OUTCOMES = ['committed', 'aborted', 'unknown'];

/** The routes, the other shortcuts and the forms of messages. A few seeds must use all of them. */
export const MECHANISMS = [...COUNTERS, ...SQL_PROBES, ...FORMS].filter(
  (name) => name !== RARE_PROBE,
);
/** Everything that a long run in the simulator must use. */
const EXPECTED = [...MECHANISMS, RARE_PROBE, ...MOVES, ...OUTCOMES];

export class Coverage {
  readonly #counts = new Map<string, number>();

  count(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  missing(expected: readonly string[] = EXPECTED): string[] {
    return expected.filter((name) => this.count(name) === 0);
  }

  /** A move counts if one of its statements succeeded in a transaction that committed. */
  addRound(recording: Recording): void {
    this.#add('rounds');
    for (const { outcome, steps } of transactionsOf(recording)) {
      this.#add(outcome);
      if (outcome !== 'committed') continue;
      for (const { statement, response, request } of steps) {
        if (statement.move === undefined || response?.error !== undefined) continue;
        this.#add(`${recording.round.fixture.name}: ${statement.move}`);
        const isPipelined = recording.requests.some(
          (each) => each !== request && each.sent === request.sent,
        );
        const how = isPipelined
          ? 'pipelined'
          : request.statements.length > 1
            ? 'with others'
            : 'alone';
        this.#add(`form: ${request.form}, ${how}`);
      }
    }
  }

  addCounters(counters: Partial<Record<(typeof COUNTERS)[number], number>>): void {
    for (const name of COUNTERS) this.#add(name, counters[name] ?? 0);
  }

  addProbes(probes: Iterable<Probe>): void {
    for (const probe of probes) this.#add(probe);
  }

  toString(): string {
    const outcomes = OUTCOMES.map((outcome) => `${this.count(outcome)} ${outcome}`);
    return `${this.count('rounds')} rounds, transactions: ${outcomes.join(', ')}`;
  }

  #add(name: string, count = 1): void {
    this.#counts.set(name, this.count(name) + count);
  }
}
