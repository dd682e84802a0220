/**
 * Runs calls with extreme and large arguments in a session. Each must end with a result, an error other than XX000, or
 * an offloaded call, before it has used `cpuMsMax` of CPU time.
 */
import process from 'node:process';
import type { SqlError } from '../../../sql/errors/sql-error.ts';
import { EXTENSIONS } from '../../../sql/extensions/all-extensions.ts';
import type { CallOutcome } from '../../../sql/functions/offloaded-call.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import { datumBytes, rowBytes } from '../../../sql/types/datum-size.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { decodeText } from '../../../sql/types/text-format.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';
import type { Call } from './all-calls.ts';
import { samplesOf } from './sample-values.ts';
import { OID } from '../../../sql/types/sql-type.ts';

export interface SweepLimits {
  readonly cpuMsMax: number;
  /** How many small samples, from the last, each parameter gets while the others are ordinary. */
  readonly extremeCount: number;
  /** How many combinations of arguments a call gets: of small values only, and with a large value. */
  readonly smallCount: number;
  readonly largeCount: number;
}

interface Sample {
  readonly label: string;
  readonly value: Datum;
  readonly isLarge: boolean;
}

const LARGE_BYTES = 5000;
const BLOCKED = 'blocked for';
const OFFLOADED: CallOutcome = { kind: 'error', sqlState: '57014', message: '', fields: {} };

/** Formats only small rows, which is enough to notice a value outside the range of its type. */
class SmallRowSink extends CollectingSink {
  override row(values: readonly Datum[]): void {
    if (rowBytes(values) < LARGE_BYTES) super.row(values);
  }
}

/** Returns up to `count` different combinations. A prime stride spreads them over all lists. */
function combinations(lists: readonly (readonly Sample[])[], count: number): Sample[][] {
  const total = lists.reduce((product, { length }) => product * length, 1);
  return Array.from({ length: Math.min(count, total) }, (_, i) => {
    let rest = (i * 1_000_003) % total;
    return lists.map((list, position) => {
      const sample = list[(rest + position) % list.length]!;
      rest = Math.floor(rest / list.length);
      return sample;
    });
  });
}

function argumentsOf(lists: readonly (readonly Sample[])[], limits: SweepLimits): Sample[][] {
  const small = lists.map((list) => list.filter(({ isLarge }) => !isLarge));
  const large = lists.map((list) => list.filter(({ isLarge }) => isLarge));
  const ordinary = lists.map((list) => list[0]!);
  const oneOf = (some: typeof lists): Sample[][] =>
    some.flatMap((list, i) => list.map((sample) => ordinary.with(i, sample)));
  const extreme = oneOf(small.map((list) => list.slice(1).slice(-limits.extremeCount)));
  extreme.push(...combinations(small, lists.length > 0 ? limits.smallCount : 1));
  if (large.every(({ length }) => length === 0)) return extreme;
  if (lists.length === 1) return [...extreme, ...oneOf(large)];
  const largest = large.map((list, i) => (list.length > 0 ? list : small[i]!));
  return [
    ...extreme,
    ...combinations(largest, limits.largeCount),
    ...oneOf(large).slice(0, limits.largeCount >> 1),
  ];
}

export class CallSweep {
  readonly #session: Session;
  readonly #limits: SweepLimits;
  readonly #samples = new Map<number, readonly Sample[]>();
  /** The number of executions that returned a result. */
  resultCount = 0;

  private constructor(session: Session, limits: SweepLimits) {
    this.#session = session;
    this.#limits = limits;
  }

  static async open(limits: SweepLimits): Promise<CallSweep> {
    const callRunner = { run: () => Promise.resolve(OFFLOADED) };
    const session = await sessionWith(virtualEnv(new VirtualTime()), { callRunner });
    for (const { name, isBuiltIn } of EXTENSIONS.values())
      if (!isBuiltIn) await linesOf(session, `CREATE EXTENSION "${name}"`);
    await linesOf(
      session,
      `CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE TYPE sample_row AS (a text);
       CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`,
    );
    return new CallSweep(session, limits);
  }

  /** Describes the first failure of a call, if it has one. */
  async failureOf({ sql, types }: Call): Promise<string | undefined> {
    const lists = types.map((type) => this.#samplesOf(type));
    if (lists.some(({ length }) => length === 0)) return `${sql}: a type has no samples`;
    const invalid = await this.#errorOf(() => this.#session.parse('', `SELECT ${sql} LIMIT 3`, []));
    if (invalid !== undefined) return `${sql}: cannot be prepared: ${invalid.message}`;
    const msMax = this.#limits.cpuMsMax;
    for (const args of argumentsOf(lists, this.#limits)) {
      let failure = await this.#execute(args, msMax);
      // The first execution may also pay for loading tables, or for a garbage collection.
      if (failure?.startsWith(BLOCKED)) failure = await this.#execute(args, msMax);
      if (failure) return `${sql} with ${args.map(({ label }) => label).join(', ')}: ${failure}`;
    }
    return undefined;
  }

  async #execute(args: readonly Sample[], msMax: number): Promise<string | undefined> {
    const session = this.#session;
    const start = process.cpuUsage();
    const error = await this.#errorOf(async () => {
      session.bind(
        '',
        '',
        args.map(({ value }) => value),
      );
      await session.execute('', 0, true, new SmallRowSink(() => session.format()));
      this.resultCount++;
    });
    if (error !== undefined && (error.sqlState ?? 'XX000') === 'XX000')
      return `XX000 ${error.message ?? ''}`;
    const ms = process.cpuUsage(start).user / 1000;
    return ms > msMax ? `${BLOCKED} ${Math.round(ms)} ms` : undefined;
  }

  async #errorOf(request: () => unknown): Promise<Partial<SqlError> | undefined> {
    try {
      await request();
      return undefined;
    } catch (error) {
      this.#session.fail();
      return error as Partial<SqlError>;
    } finally {
      await this.#session.sync();
    }
  }

  #samplesOf(type: SqlType): readonly Sample[] {
    return this.#samples.getOrInsertComputed(type.oid, () =>
      samplesOf(type).map((text) => {
        const value = decodeText(type.name === 'reg' ? OID : type, text, this.#session.reading());
        const label = text.length > 50 ? `'${text.slice(0, 12)}...' (${text.length})` : `'${text}'`;
        return { label, value, isLarge: datumBytes(value) >= LARGE_BYTES };
      }),
    );
  }
}
