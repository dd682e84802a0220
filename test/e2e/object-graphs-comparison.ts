/**
 * Builds one object graph on PostgreSQL and on Quorate, tries every operation on both, and collects the differences.
 *
 * A difference that exists before any operation is reported once, and not again after each operation.
 */
import type { GraphObject, Operation } from './object-graphs-builder.ts';
import { namesIn } from './object-graphs-builder.ts';
import { generateGraph } from './object-graphs-generator.ts';
import type { Observer } from './object-graphs-observer.ts';
import { FAILS_IN_PLANNING } from './object-graphs-observer.ts';
import { scaledSample } from '../support/property-runs.ts';

type Pair<T> = readonly [postgres: T, quorate: T];

export interface Difference {
  /** Differences with the same title are reported together. */
  readonly title: string;
  /** A psql script that shows the difference. */
  readonly script: string;
}

const LINES_SHOWN_MAX = 6;
/** How many users of an object are tried after each operation on it. Direct users come first. Schemas have no limit. */
const PROBES_MAX = 5;

/** Returns a form of a line that stays the same when objects are renamed or moved. */
const identityOf = (line: string): string => line.replace(/_new|schema_\d+(?:_new)?\.?/g, '');

/** Returns a form of a line that is the same for all objects of a kind. */
const shapeOf = (line: string): string =>
  line
    .replace(/schema_\d+(?:_new)?\.| owner graphrole\w+/g, '')
    .replace(/\w*[a-z]_\d+\w*(?:\[\])?(?:\([^)]*\))?/g, 'X')
    .replace(/\b(?:id|amount|counter|link|head|tail|item)(?:_new)?\b/g, 'X')
    .replace(/\b\d{1,3}\b/g, 'N');

function mismatches([postgres, quorate]: Pair<readonly string[]>): string[] {
  const only = (side: string, lines: readonly string[], others: ReadonlySet<string>): string[] =>
    [...new Set(lines)].filter((line) => !others.has(line)).map((line) => `${side}: ${line}`);
  return [
    ...only('only PostgreSQL', postgres, new Set(quorate)).sort(),
    ...only('only Quorate', quorate, new Set(postgres)).sort(),
  ];
}

/** If an object depends on several of the dropped ones, the two servers may name different ones. */
function messageMismatches(lines: Pair<readonly string[]>): string[] {
  const all = mismatches(lines);
  const parts = all.map(
    (line) => /^(only \w+): DETAIL (.*) depends on (.*)/.exec(line)?.slice(1) ?? [],
  );
  return all.filter((_, i) => {
    const [side, dependent, needed = ''] = parts[i]!;
    return !parts.some(
      ([otherSide, other, otherNeeded = '']) =>
        otherSide !== side &&
        other === dependent &&
        namesIn(otherNeeded).join() !== namesIn(needed).join(),
    );
  });
}

function isExpected(
  sql: string,
  postgres: string | undefined,
  quorate: string | undefined,
): boolean {
  // The manual lists this refusal among the differences from PostgreSQL.
  if (/^ERROR 0A000 renaming type range_\d+ is not supported/.test(quorate ?? '')) return true;
  // The manual also lists this refusal, which PostgreSQL 15.20 added.
  if (/^ERROR 0A000 cannot alter .* because (?!column ")[^"]* uses it/.test(postgres ?? ''))
    return true;
  // No column has the row type of these tables. The servers differ on a column whose domain names it in its default.
  const viaDomain = /^ERROR 0A000 cannot alter table "(table|parent)_\d+" because column/;
  if ([postgres, quorate].some((error) => viaDomain.test(error ?? ''))) return true;
  // The manual lists this too: a column's domain cannot name the row type of the column's table.
  if (/^ERROR 42P16 composite type (table|parent)_\d+ cannot be made a member/.test(quorate ?? ''))
    return true;
  // A change of type can have several obstacles, which the two servers check in different orders.
  return / type bigint( cascade)?$/.test(sql) && postgres !== undefined && quorate !== undefined;
}

export class GraphComparison {
  readonly #seed: number;
  readonly #servers: Pair<Observer>;
  readonly #objects: GraphObject[] = [];
  readonly #differences: Difference[] = [];
  /** The identities of the catalog lines, and the probes, that differ before any operation. */
  readonly #known = new Set<string>();
  /** The `CASCADE` forms of the operations that succeeded without it. They would repeat the same work. */
  readonly #redundant = new Set<string>();

  constructor(seed: number, servers: Pair<Observer>) {
    this.#seed = seed;
    this.#servers = servers;
  }

  async run(): Promise<readonly Difference[]> {
    await this.#build();
    await this.#compareInitialState();
    const trials = this.#objects.flatMap((object) =>
      object.operations.map((operation) => ({ object, operation })),
    );
    for (const { object, operation } of scaledSample(trials)) await this.#try(object, operation);
    return this.#differences;
  }

  #both<T>(ask: (server: Observer) => Promise<T>): Promise<Pair<T>> {
    return Promise.all([ask(this.#servers[0]), ask(this.#servers[1])]);
  }

  async #build(): Promise<void> {
    const missing = new Set<string>();
    for (const object of generateGraph(this.#seed)) {
      missing.add(object.name);
      if (namesIn(object.ddl).some((name) => name !== object.name && missing.has(name))) continue;
      const [postgres, quorate] = await this.#both((each) => each.attempt(`begin; ${object.ddl}`));
      const isCreated = postgres.error === undefined && quorate.error === undefined;
      await this.#both((each) => each.rows(isCreated ? 'commit' : 'rollback'));
      if (isCreated) {
        missing.delete(object.name);
        this.#objects.push(object);
      } else if (
        postgres.error !== quorate.error &&
        !isExpected('', postgres.error, quorate.error)
      ) {
        const lines = [
          `${postgres.error ?? 'succeeds'}, but Quorate: ${quorate.error ?? 'succeeds'}`,
        ];
        this.#report('creation', lines, [object.ddl]);
      }
    }
  }

  async #compareInitialState(): Promise<void> {
    for (const aspect of ['objects', 'dependencies'] as const) {
      for (const line of mismatches(await this.#both((each) => each[aspect]()))) {
        this.#known.add(identityOf(line));
        this.#report(`initial ${aspect}`, [line], []);
      }
    }
    await this.#both((each) => each.rows('begin'));
    for (const { probe } of this.#objects) {
      if (probe === undefined) continue;
      const lines = mismatches(await this.#both((each) => each.probe(probe)));
      if (lines.length > 0) this.#known.add(probe);
      this.#report('initial use', lines, [probe]);
    }
    await this.#both((each) => each.rows('rollback'));
  }

  async #try(object: GraphObject, operation: Operation): Promise<void> {
    const { sql } = operation;
    if (this.#redundant.has(sql)) return;
    const [postgres, quorate] = await this.#both((each) => each.attempt(`begin; ${sql}`));
    if (postgres.error === quorate.error) {
      this.#report('messages', messageMismatches([postgres.lines, quorate.lines]), [sql], object);
      if (postgres.error === undefined) {
        this.#redundant.add(`${sql} cascade`);
        await this.#compareSurvivors(object, operation);
      }
    } else if (!isExpected(sql, postgres.error, quorate.error)) {
      const line = `${postgres.error ?? 'succeeds'}, but Quorate: ${quorate.error ?? 'succeeds'}`;
      const details = mismatches([postgres.lines, quorate.lines]);
      this.#report('outcome', [line, ...details], [sql], object);
    }
    await this.#both((each) => each.rows('rollback'));
  }

  /** Stops at the first aspect that differs, because the later ones would repeat its consequences. */
  async #compareSurvivors(object: GraphObject, { sql, renames }: Operation): Promise<void> {
    const unknown = (lines: Pair<string[]>): string[] =>
      mismatches(lines).filter((line) => !this.#known.has(identityOf(line)));
    const survivors = await this.#both((each) => each.objects());
    if (this.#report('objects', unknown(survivors), [sql], object)) return;
    if (/^comment | owner to /.test(sql)) return;
    const names = new Set(survivors[0].flatMap(namesIn));
    const distance = ({ ddl }: GraphObject): number => (namesIn(ddl).includes(object.name) ? 0 : 1);
    const users = this.#usersOf(object).sort((a, b) => distance(a) - distance(b));
    const probes = users.flatMap(({ name, probe }) =>
      probe !== undefined && names.has(name) && !this.#known.has(probe) ? [probe] : [],
    );
    for (const original of [...new Set(probes)].slice(
      0,
      object.name.startsWith('schema') ? undefined : PROBES_MAX,
    )) {
      const probe =
        renames === undefined
          ? original
          : original.replace(new RegExp(`${renames[0]}(?!\\w)`, 'g'), renames[1]);
      const results = await this.#both((each) => each.probe(probe));
      // PostgreSQL fails to start a savepoint right after it has dropped a domain's constraint.
      if (results[0][0]?.startsWith('ERROR XX000')) continue;
      // PostgreSQL parses a string body while it plans the query, even for a constraint that it only considers.
      // Quorate does so at the first call.
      if (results[0][1] === FAILS_IN_PLANNING) {
        if (results[1][0]?.startsWith('ERROR') !== true) continue;
        results[0].pop();
      }
      // A range type's constructor moves with the type, so a string body no longer finds it. The manual lists this.
      if (/^alter type \S+range_\d+ set schema/.test(sql) && results[1][0] === 'ERROR 42883')
        continue;
      if (this.#report('use', mismatches(results).reverse(), [sql, probe], object)) return;
    }
    const dependencies = await this.#both((each) => each.dependencies());
    this.#report('dependencies', unknown(dependencies), [sql], object);
  }

  /** Returns the object, and those that use it or its table directly or indirectly. */
  #usersOf(object: GraphObject): GraphObject[] {
    const isPart = object.ddl.startsWith('alter table');
    const names = new Set([object.name, ...(isPart ? namesIn(object.ddl).slice(1, 2) : [])]);
    return this.#objects.filter(({ name, ddl }) => {
      if (namesIn(ddl).some((each) => names.has(each))) names.add(name);
      return names.has(name);
    });
  }

  /** Returns the DDL of the named objects and of everything that they need. */
  #ddlOf(wanted: readonly string[]): string[] {
    const names = new Set(wanted);
    const needed: string[] = [];
    for (const { name, ddl } of [...this.#objects].reverse()) {
      if (!names.has(name)) continue;
      for (const each of namesIn(ddl)) names.add(each);
      needed.unshift(ddl);
    }
    return needed;
  }

  /** Records a difference if there are any lines, and returns whether there are. */
  #report(aspect: string, lines: string[], statements: string[], object?: GraphObject): boolean {
    if (lines.length === 0) return false;
    // A wrong count of dropped objects says less than the lines that name them.
    const isCount = (line: string): number => Number(/cascades to \d+ other/.test(line));
    const shown = lines.sort((a, b) => isCount(a) - isCount(b)).slice(0, LINES_SHOWN_MAX);
    const wanted = namesIn([...statements, ...shown].join(' '));
    if (object !== undefined) {
      // If the lines do not name the object that causes the difference, any user can be the cause.
      const own = new Set(namesIn(statements[0]!));
      const isNamed = aspect !== 'use' && wanted.some((name) => !own.has(name));
      wanted.push(object.name, ...(isNamed ? [] : this.#usersOf(object).map(({ name }) => name)));
    }
    // Messages describe a cast by its types, without its generated name.
    if (shown.some((line) => line.includes('cast from')))
      wanted.push(
        ...this.#objects.map(({ name }) => name).filter((name) => name.startsWith('cast')),
      );
    const script = [
      `-- seed ${this.#seed}`,
      ...['begin', ...this.#ddlOf(wanted)].map((sql) => `${sql};`),
      ...statements.map((sql) => `${sql}; -- compared`),
      ...shown.map((line) => `-- ${line}`),
      'rollback;',
    ].join('\n');
    this.#differences.push({ title: `${aspect}: ${shapeOf(shown[0]!)}`, script });
    return true;
  }
}

/** Lists the classes of differences, the most frequent first. The first `examples` have their shortest script. */
export function summarize(differences: readonly Difference[], examples: number): string {
  const groups = new Map<string, string[]>();
  for (const { title, script } of differences) groups.getOrInsert(title, []).push(script);
  return [...groups]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([title, scripts], rank) => {
      const heading = `-- ${scripts.length} x ${title}`;
      const shortest = scripts.reduce((a, b) => (b.length < a.length ? b : a));
      return rank < examples ? `${heading}\n${shortest}\n` : heading;
    })
    .join('\n');
}
