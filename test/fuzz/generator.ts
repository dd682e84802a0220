/**
 * Generates random statements from the grammar. They are built as trees, so that a statement that exposes a difference
 * can be shrunk.
 */
import type { Random } from '../../base/env/env.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { copyData } from './copy-data.ts';
import { GRAMMAR } from './grammar/grammar.ts';
import { COLUMNS } from './grammar/queries.ts';
import { SCENE_SORTS } from './grammar/scenes.ts';

export interface Tree {
  readonly sort: string;
  readonly template: string;
  readonly parts: readonly Tree[];
}

export interface Statement {
  readonly text: string;
  /** Parameter values, sent in text format with the extended protocol. */
  readonly values?: readonly string[];
  /** Data for a COPY FROM. */
  readonly copy?: string;
}

export interface Schema {
  /** Statements that create table `t`. */
  readonly start: readonly string[];
  /** An INSERT that adds rows to `t` with only their ids set. */
  readonly ids: string;
  readonly cells: readonly {
    readonly id: number;
    readonly column: string;
    readonly value: string;
  }[];
}

export interface ReportSchema {
  /** Statements that create and fill the tables `r` and `s`. */
  readonly tables: readonly string[];
  /** Statements that add indexes and statistics. They can change plans but not results. */
  readonly tuning: readonly string[];
}

/** Sent only to Quorate, because PostgreSQL has no SPLIT AT. */
export const SPLIT_REPORT_TABLE = 'alter table r split at values (3), (10), (25), (90)';

const HOLE = /@(\w+)(?::(\w+))?|#\{(\w+)\}|#(\w+)/g;
/** Matches a string literal and the word before it. After some words, the literal cannot be replaced by a parameter. */
const STRINGS = /(\w+ )?(E'(?:[^'\\]|\\.|'')*'|&?'((?:[^']|'')*)')/g;
const NEEDS_LITERAL = /^(date|time|timestamp|timestamptz|interval|null|delimiter|quote|escape) $/;
/** Matches a template that reads table `t`. The parts of such a template may refer to the table's columns. */
const HAS_TABLE = /\bt\b/;
const DEPTH = 3;
const SELECT_VALUE = 'select @value';
const SELECT_VALUE_PER_ROW = 'select id, @value from t order by id';
export const ROWS = 8;
const SCENE_MAX = 7;
const INDEXES_MAX = 8;

export class Generator {
  readonly #random: Random;
  /** Column names of table `t`, by sort (the grammar's category of a value, such as `int`). */
  readonly #columns = new Map<string, string[]>();
  readonly #uses = new Map<string, number>();

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  /** Generates a new definition of table `t`, with random columns, indexes and rows. */
  schema(): Schema {
    this.#columns.clear();
    const columns: string[] = [];
    for (const [sort, types] of Object.entries(COLUMNS)) {
      const names = Array.from({ length: this.#random.int(1, 2) }, (_, i) => `${sort}${i}`);
      this.#columns.set(sort, names);
      columns.push(...names.map((name) => `${name} ${this.#pick(types)}`));
    }
    const all = [...this.#columns].flatMap(([sort, names]) =>
      names.map((name) => ({ sort, name })),
    );
    const indexed = all.filter(() => this.#random.next() < 0.2);
    const ids = Array.from({ length: ROWS }, (_, id) => id);
    return {
      start: [
        'drop table if exists t',
        `create table t (id int primary key, ${columns.join(', ')})`,
        ...indexed.map(({ name }) => `create index on t (${name})`),
      ],
      ids: `insert into t (id) values ${ids.map((id) => `(${id})`).join(', ')}`,
      cells: ids.flatMap((id) =>
        all.map(({ sort, name }) => ({ id, column: name, value: this.#columnValue(sort) })),
      ),
    };
  }

  query(): Tree {
    const template = this.#next('query', GRAMMAR['query'] ?? []);
    return this.#fill('query', template, DEPTH, false);
  }

  /** Generates new definitions of the tables `r` and `s`. */
  reportSchema(): ReportSchema {
    const text = (sort: string): string => render(this.#make(sort, DEPTH, false));
    const indexes = Array.from({ length: this.#random.int(0, INDEXES_MAX) }, () => 'reportIndex');
    return {
      tables: ['drop table if exists r, s', text('reportTables'), text('reportRows')],
      tuning: [...indexes, 'reportStatistics'].map(text),
    };
  }

  /** Generates a nested query on the tables `r` and `s`. */
  report(): Tree {
    return this.#make('report', this.#random.int(1, DEPTH), false);
  }

  /** Generates a scene: a short series of related statements for one session. */
  scene(): Tree[] {
    const [start, sort, look] = this.#pick(SCENE_SORTS);
    const count = this.#random.int(2, SCENE_MAX);
    return [start, ...Array.from({ length: count }, () => sort), look].map((each) =>
      this.#make(each, DEPTH - 1, false),
    );
  }

  copy(): Statement {
    return copyData(this.#random);
  }

  /**
   * Replaces some string literals of a statement by parameters. The server gets their types from a cast or has to infer
   * them.
   */
  withParameters(text: string): Statement {
    const values: string[] = [];
    const changed = text.replace(STRINGS, (all, before = '', whole: string, value?: string) => {
      const isKept = value === undefined || whole.startsWith('&') || NEEDS_LITERAL.test(before);
      if (isKept || this.#random.next() < 0.5) return all;
      return `${before}$${values.push(value.replaceAll("''", "'"))}`;
    });
    return values.length === 0 ? { text } : { text: changed, values };
  }

  /** Generates a value for a column. Half of the time a literal loses its cast, so that it takes the column's type. */
  #columnValue(sort: string): string {
    const text = render(this.#make(sort, 0, false));
    const bare = /^('[^']*')::[\w ()]+$/.exec(text)?.[1];
    return bare === undefined || this.#random.next() < 0.5 ? text : bare;
  }

  #make(sort: string, depth: number, hasTable: boolean): Tree {
    const all = (GRAMMAR[sort] ?? []).filter((template) => {
      return hasTable || !template.includes('@col:') || HAS_TABLE.test(template);
    });
    const flat = all.filter((template) => !/[@#]\w/.test(template.replace(/@col:\w+/g, '')));
    const isFlat = depth <= 0 && flat.length > 0;
    return this.#fill(sort, this.#next(sort, isFlat ? flat : all), depth, hasTable);
  }

  #fill(sort: string, template: string, depth: number, isInTable: boolean): Tree {
    const hasTable = isInTable || HAS_TABLE.test(template);
    const parts = [...template.matchAll(HOLE)].map((hole) => {
      const [, part, column, ...text]: (string | undefined)[] = hole;
      const name = part ?? text.find((each) => each !== undefined) ?? '';
      return column === undefined
        ? this.#make(name, part === undefined ? depth : depth - 1, hasTable)
        : { sort: `column ${column}`, template: this.#column(column), parts: [] };
    });
    return { sort, template, parts };
  }

  #column(sort: string): string {
    const names = sort === 'any' ? [...this.#columns.values()].flat() : this.#columns.get(sort);
    return this.#pick(names ?? ['id']);
  }

  /** Picks two templates at random and returns the less used one, which covers the grammar faster. */
  #next(sort: string, templates: readonly string[]): string {
    if (templates.length === 0) throw new Error(`the grammar has no rule "${sort}"`);
    const usesOf = (template: string): number => this.#uses.get(`${sort} ${template}`) ?? 0;
    const [one, other] = [this.#pick(templates), this.#pick(templates)];
    const next = usesOf(one) <= usesOf(other) ? one : other;
    this.#uses.set(`${sort} ${next}`, usesOf(next) + 1);
    return next;
  }

  #pick<T>(items: readonly T[]): T {
    const item = items[this.#random.int(0, items.length - 1)];
    if (item === undefined) throw new Error('cannot pick from an empty list');
    return item;
  }
}

export function render({ template, parts }: Tree): string {
  let next = 0;
  return template.replace(HOLE, (hole) => {
    const part = parts[next++];
    if (part === undefined) return '';
    const text = render(part);
    const isWhole = hole.startsWith('#') || (part.parts.length === 0 && !text.includes(' '));
    return isWhole ? text : `(${text})`;
  });
}

/**
 * Yields smaller variants of a statement for shrinking. A variant is one of the statement's expressions on its own, or
 * the statement with one part replaced by a child of that part or by the simplest template of its sort.
 */
export function* smallerVariants(tree: Tree): Iterable<Tree> {
  for (const part of tree.sort === 'query' && tree.parts.length > 0 ? expressionsOf(tree) : []) {
    const hasColumn = [...treesIn(part)].some(({ sort }) => sort.startsWith('column'));
    yield {
      sort: 'alone',
      template: hasColumn ? SELECT_VALUE_PER_ROW : SELECT_VALUE,
      parts: [part],
    };
  }
  for (const [i, part] of tree.parts.entries()) {
    for (const less of smallerParts(part)) yield { ...tree, parts: tree.parts.with(i, less) };
  }
}

function* smallerParts(tree: Tree): Iterable<Tree> {
  const simplest = ['value', 'newValue'].includes(tree.sort)
    ? 'null'
    : GRAMMAR[tree.sort]?.find((template) => !/[@#]\w/.test(template));
  yield* tree.parts.filter((part) => part.sort === tree.sort);
  if (simplest !== undefined && simplest !== tree.template) {
    yield { sort: tree.sort, template: simplest, parts: [] };
  }
  for (const [i, part] of tree.parts.entries()) {
    for (const less of smallerParts(part)) yield { ...tree, parts: tree.parts.with(i, less) };
  }
}

/** Yields the subexpressions that fill the `@sort` holes of a tree, outermost first. */
export function* expressionsOf(tree: Tree): Iterable<Tree> {
  const holes = [...tree.template.matchAll(HOLE)];
  for (const [i, part] of tree.parts.entries()) {
    if (part.sort.startsWith('column')) continue;
    if (holes[i]?.[0].startsWith('@') === true) yield part;
    yield* expressionsOf(part);
  }
}

export function* treesIn(tree: Tree): Iterable<Tree> {
  yield tree;
  for (const part of tree.parts) yield* treesIn(part);
}
