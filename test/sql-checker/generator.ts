/**
 * Draws rounds. A series of rounds uses one theme, a few of its moves and a few message forms (swarm testing). The same
 * statements then recur, so they conflict often, and the nodes cache their plans and learn their reads.
 */
import type { Random } from '../../base/env/env.ts';
import type { Form, Message, Program, Round, SessionScript, Statement } from './script.ts';
import { LEVELS, control } from './script.ts';
import { SKIPPED } from './skipped-rows.ts';
import { HISTORICAL_COPIES } from './past-reads.ts';
import { COPIES } from './themes/copies.ts';
import { ERRORS } from './themes/errors.ts';
import { FUNCTIONS } from './themes/functions.ts';
import { ITEMS } from './themes/items.ts';
import { JOBS, STRICT_JOBS } from './themes/jobs.ts';
import { CLOCK_LEDGER, FUNCTION_LEDGER, SERIAL_LEDGER } from './themes/ledgers.ts';
import { EVENTS, TYPES } from './themes/migrations.ts';
import { PERIODS } from './themes/periods.ts';
import { SESSIONS } from './themes/sessions.ts';
import { TENANTS } from './themes/tenants.ts';
import type { Move, Theme } from './themes/theme.ts';
import { Dice, advisoryLock, showTime } from './themes/theme.ts';
import { VECTORS } from './themes/vectors.ts';
import { NAMES } from './themes/names.ts';

export const THEMES = [
  ITEMS,
  JOBS,
  SERIAL_LEDGER,
  CLOCK_LEDGER,
  ERRORS,
  SESSIONS,
  TENANTS,
  TYPES,
  EVENTS,
  STRICT_JOBS,
  PERIODS,
  NAMES,
  VECTORS,
  FUNCTIONS,
  FUNCTION_LEDGER,
  COPIES,
];
/** Themes with more moves get more rounds. */
const WEIGHTED = [
  ...THEMES,
  ITEMS,
  ITEMS,
  ITEMS,
  ITEMS,
  JOBS,
  STRICT_JOBS,
  TENANTS,
  TYPES,
  COPIES,
  COPIES,
  COPIES,
];
const FORMS: readonly Form[] = ['simple', 'simple', 'unnamed', 'named', 'named', 'execute'];
const SERIES_ROUNDS = 6;

export interface Conditions {
  readonly nodes: number;
  readonly hasFaults: boolean;
  readonly hasExactClocks: boolean;
  readonly isOraclePostgres15?: boolean;
  /** The name of the only theme to use. */
  readonly theme?: string | undefined;
  /** The names of the only moves of that theme to use. */
  readonly moves?: readonly string[] | undefined;
  /** The longest pause before a message, if clients should be idle for longer than usual. */
  readonly pauseMaxMs?: number | undefined;
}

export function* drawRounds(random: Random, conditions: Conditions): Generator<Round, never> {
  const themes = WEIGHTED.filter(({ name, needsExactClocks, needsPostgres18 }) =>
    conditions.theme === undefined
      ? (conditions.hasExactClocks || !needsExactClocks) &&
        !(conditions.isOraclePostgres15 && needsPostgres18)
      : name === conditions.theme,
  );
  const dice = new Dice(random);
  for (;;) {
    const picked = dice.pick(...themes);
    const theme = picked.variant?.(dice) ?? picked;
    const all = Object.entries(theme.moves).filter(
      ([name]) => conditions.moves?.includes(name) ?? true,
    );
    const rivals = (theme.rivals === undefined ? [] : dice.pick(...theme.rivals))
      .map((group) => all.filter(([name]) => group.includes(name)))
      .flatMap((entries) => (entries.length === 0 ? [] : [dice.pick(...entries)]));
    const others = dice.int(2 - rivals.length, 7 - 2 * rivals.length);
    const level = `SET default_transaction_isolation = '${dice.pick(...LEVELS)}'`;
    const series: Series = {
      theme,
      moves: [...rivals, ...Array.from({ length: others }, () => dice.pick(...all))],
      levelShare: dice.pick(0, 0.3, 1),
      timeShare: conditions.hasExactClocks ? dice.pick(0, 0.3, 0.8) : 0,
      lockShare: dice.pick(0, 0, 0.7),
      forms: [dice.pick(...FORMS), dice.pick(...FORMS)],
      pauseMaxMs: conditions.pauseMaxMs ?? dice.pick(0, 5, 20),
      chainShare: dice.pick(0, 0.1, 0.6),
      cutShares: [dice.pick(1, 1, 0), dice.pick(1, 0.5, 0)],
      tuning: dice
        .pick<string[]>(
          [],
          [],
          ['SET read_reservations = off'],
          ['SET reservation_timeout = 5'],
          ['SET read_reservations = off', 'SET backdate_commits = off'],
          ['SET row_programs = off'],
          ['SET row_programs = always'],
        )
        .concat(
          theme.login?.includes('isolation') !== true && dice.chance(0.3) ? level : [],
          theme.sources !== undefined && dice.chance(0.3) ? HISTORICAL_COPIES : [],
        ),
    };
    // A round that changes the schema needs new tables, so a series of them is expensive and learns nothing.
    const length = theme.changingShare === 1 ? SERIES_ROUNDS / 2 : SERIES_ROUNDS;
    for (let i = 0; i < length; i++) yield new RoundDraw(random, series, conditions).round();
  }
}

interface Series {
  readonly theme: Theme;
  readonly moves: readonly (readonly [string, Move])[];
  readonly forms: readonly Form[];
  readonly pauseMaxMs: number;
  /** The fractions of blocks that ask for an isolation level, that show `now()`, and that take an advisory lock. */
  readonly levelShare: number;
  readonly timeShare: number;
  readonly lockShare: number;
  /** The fraction of blocks that continue with `COMMIT AND CHAIN`. */
  readonly chainShare: number;
  /** Choices for the probability that a statement of a block starts a new message. */
  readonly cutShares: readonly number[];
  readonly tuning: readonly string[];
}

function isAlone(move: readonly Statement[]): boolean {
  return move[0]?.isAlone === true;
}

class RoundDraw {
  readonly #dice: Dice;
  readonly #series: Series;
  readonly #conditions: Conditions;

  constructor(random: Random, series: Series, conditions: Conditions) {
    this.#dice = new Dice(random);
    this.#series = series;
    this.#conditions = conditions;
  }

  round(): Round {
    const d = this.#dice;
    const { theme, tuning } = this.#series;
    const node = (): number => d.int(1, this.#conditions.nodes);
    const sessions = this.#times(2, 4, (): SessionScript => {
      const programs = this.#times(1, theme.programsMax ?? 4, () => [
        ...this.#withCleanUp(this.#program()),
        ...this.#inspection(),
      ]);
      return { node: node(), tuning, programs: programs.flat() };
    });
    if (d.chance(theme.changingShare))
      sessions.push({ node: node(), tuning, programs: this.#times(1, 2, () => this.#migration()) });
    return { fixture: theme, sessions };
  }

  #times<T>(min: number, max: number, draw: () => T): T[] {
    return Array.from({ length: this.#dice.int(min, max) }, draw);
  }

  #move([move, draw] = this.#dice.pick(...this.#series.moves)): Statement[] {
    return [draw(this.#dice)].flat().map((statement) => ({ ...statement, move }));
  }

  #program(): Program {
    const d = this.#dice;
    const entry = d.pick(...this.#series.moves);
    const first = this.#move(entry);
    if (isAlone(first)) return [this.#message(first)];
    if (first.length > 1 || this.#needsResponse(first) || d.chance(0.4)) return this.#block(first);
    if (d.chance(0.6)) return [this.#message(first)];
    const isPipelined = d.chance(0.6) && this.#mayPipeline(first);
    const others = this.#times(1, 2, () => this.#move(isPipelined ? entry : undefined));
    const singles = others.filter(
      (each) => each.length === 1 && !isAlone(each) && !this.#needsResponse(each),
    );
    return [this.#message([...first, ...singles.flat()], isPipelined)];
  }

  #withCleanUp(program: Program): Program[] {
    const cleanUps = program.flatMap(({ statements }) =>
      statements.flatMap((each) => each.cleanUp ?? []),
    );
    return [program, ...cleanUps.map((each) => [this.#message([each])])];
  }

  #movesInBlock(min: number, max: number): Statement[][] {
    return this.#times(min, max, () => this.#move()).filter((move) => !isAlone(move));
  }

  /** The level is set by `BEGIN`, by `SET TRANSACTION`, or not at all. */
  #begin(access: string): Statement[] {
    const d = this.#dice;
    if (!d.chance(this.#series.levelShare)) return [control(`BEGIN${access}`)];
    const level = `ISOLATION LEVEL ${d.pick(...LEVELS)}`;
    return d.chance(0.7)
      ? [control(`BEGIN ${level}${access}`)]
      : [control(`BEGIN${access}`), control(`SET TRANSACTION ${level}`)];
  }

  /** Any theme's blocks may show `now()` and take an advisory lock, before or after any of their moves. */
  #withTimeAndLock(moves: Statement[][]): Statement[][] {
    const d = this.#dice;
    const all = [...moves];
    const add = (statement: Statement): unknown => all.splice(d.int(0, all.length), 0, [statement]);
    if (d.chance(this.#series.timeShare)) add(showTime(d));
    if (d.chance(this.#series.lockShare)) add(advisoryLock(d, 'xact_lock'));
    return all;
  }

  #block(first: Statement[]): Program {
    const d = this.#dice;
    const moves = this.#withTimeAndLock([first, ...this.#movesInBlock(0, 2)]);
    const isReadOnly = moves
      .flat()
      .every(({ effect, sql }) => effect === 'none' && !/FOR |LOCK/.test(sql));
    const isChained = !isReadOnly && d.chance(this.#series.chainShare);
    const statements = [
      ...this.#begin(isReadOnly && d.chance(0.5) ? ' READ ONLY' : ''),
      ...moves.flatMap((move) => this.#maybeInSavepoint(move)),
      ...(isChained ? [control('COMMIT AND CHAIN'), ...this.#movesInBlock(2, 2).flat()] : []),
      control(d.chance(0.05) ? 'ROLLBACK' : 'COMMIT'),
    ];
    const cutShare = this.#needsResponse(statements) ? 1 : d.pick(...this.#series.cutShares);
    const isPipelined = !isChained && d.chance(0.3) && this.#mayPipeline(statements);
    const groups: Statement[][] = [];
    for (const statement of statements) {
      const group = groups.at(-1);
      if (group === undefined || statement.sql.startsWith('ROLLBACK TO') || d.chance(cutShare))
        groups.push([statement]);
      else group.push(statement);
    }
    return groups.map((group) => this.#message(group, isPipelined));
  }

  #maybeInSavepoint(move: Statement[]): Statement[] {
    const d = this.#dice;
    // The oracle cannot know how much of an interrupted statement's effect on the session survives.
    if (this.#series.theme.recover !== undefined || !d.chance(0.12)) return move;
    return [control('SAVEPOINT s'), ...move, control(d.pick('ROLLBACK TO s', 'RELEASE s'))];
  }

  #inspection(): Program[] {
    const { inspection } = this.#series.theme;
    return inspection !== undefined && this.#dice.chance(0.5)
      ? [[this.#message([inspection(this.#dice)])]]
      : [];
  }

  #migration(): Program {
    const d = this.#dice;
    const [move, draw] = d.pick(...Object.entries(this.#series.theme.changes));
    const change: Statement = { sql: draw(d), effect: 'schema', move };
    const statements = d.chance(0.5) ? [change] : [control('BEGIN'), change, control('COMMIT')];
    return statements.map((each) => ({ ...this.#message([each]), pauseMs: d.int(0, 30) }));
  }

  #message(statements: readonly Statement[], isPipelined = false): Message {
    const { forms, pauseMaxMs } = this.#series;
    const form = this.#dice.pick(...forms);
    return { pauseMs: this.#dice.int(0, pauseMaxMs), form, isPipelined, statements };
  }

  /** The oracle must know which rows a scan skipped, so its response has to arrive before the commit is sent. */
  #needsResponse(statements: readonly Statement[]): boolean {
    return this.#conditions.hasFaults && statements.some(({ sql }) => sql.includes(SKIPPED));
  }

  /** A pipeline continues after an abort or an unknown outcome, which leaves no chance to recover the session. */
  #mayPipeline(statements: readonly Statement[]): boolean {
    const { recover } = this.#series.theme;
    return recover === undefined && statements.every(({ effect }) => effect !== 'session');
  }
}
