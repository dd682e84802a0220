/** Random statements from the grammar, as trees, so that one that shows a difference can be made smaller. */
import type { Random } from '../../src/env/env.ts';
import { seededRandom } from '../../src/sim/world.ts';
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
  /** Sent by the extended protocol, as text. */
  readonly values?: readonly string[];
  /** Data for a COPY FROM. */
  readonly copy?: string;
}

export interface Schema {
  /** Makes table t. */
  readonly start: readonly string[];
  /** Gives it rows that are empty but for their ids. */
  readonly ids: string;
  readonly cells: readonly {
    readonly id: number;
    readonly column: string;
    readonly value: string;
  }[];
}

export interface ReportSchema {
  /** Makes and fills them. */
  readonly tables: readonly string[];
  /** Indexes and statistics: what changes plans, and no answer. */
  readonly tuning: readonly string[];
}

/** For Quorate alone. */
export const SPLIT_REPORT_TABLE = 'alter table r split at values (3), (10), (25), (90)';

const HOLE = /@(\w+)(?::(\w+))?|#\{(\w+)\}|#(\w+)/g;
/** All strings, with the word before them, which may be one after which there can be no parameter. */
const STRINGS = /(\w+ )?(E'(?:[^'\\]|\\.|'')*'|&?'((?:[^']|'')*)')/g;
const NEEDS_LITERAL = /^(date|time|timestamp|timestamptz|interval|null|delimiter|quote|escape) $/;
/** Its parts may use the columns of table t. */
const HAS_TABLE = /\bt\b/;
const DEPTH = 3;
const ALONE = 'select @value';
const ALONE_IN_ROWS = 'select id, @value from t order by id';
export const ROWS = 8;
const SCENE_MAX = 7;
const INDEXES_MAX = 8;

export class Generator {
  readonly #random: Random;
  /** Names of the columns of table t, by sort. */
  readonly #columns = new Map<string, string[]>();
  /** How often each template was taken. */
  readonly #uses = new Map<string, number>();

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  /** Makes table t anew, with other columns, indexes and rows. */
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
        all.map(({ sort, name }) => ({ id, column: name, value: this.#stored(sort) })),
      ),
    };
  }

  query(): Tree {
    const template = this.#next('query', GRAMMAR['query'] ?? []);
    return this.#fill('query', template, DEPTH, false);
  }

  /** Makes tables r and s anew. */
  reportSchema(): ReportSchema {
    const text = (sort: string): string => render(this.#make(sort, DEPTH, false));
    const indexes = Array.from({ length: this.#random.int(0, INDEXES_MAX) }, () => 'reportIndex');
    return {
      tables: ['drop table if exists r, s', text('reportTables'), text('reportRows')],
      tuning: [...indexes, 'reportStatistics'].map(text),
    };
  }

  /** A query of tables r and s. */
  report(): Tree {
    return this.#make('report', this.#random.int(1, DEPTH), false);
  }

  /** Statements of one session that belong together. */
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

  /** Some values of a statement become parameters, whose types the server is told or has to find. */
  withParameters(text: string): Statement {
    const values: string[] = [];
    const changed = text.replace(STRINGS, (all, before = '', whole: string, value?: string) => {
      const isKept = value === undefined || whole.startsWith('&') || NEEDS_LITERAL.test(before);
      if (isKept || this.#random.next() < 0.5) return all;
      return `${before}$${values.push(value.replaceAll("''", "'"))}`;
    });
    return values.length === 0 ? { text } : { text: changed, values };
  }

  /** A value for a column, half of the time one that takes its type from there. */
  #stored(sort: string): string {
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

  /** The less used of two, so that all get their turn soon. */
  #next(sort: string, templates: readonly string[]): string {
    if (templates.length === 0) throw new Error(`the grammar has no "${sort}"`);
    const usesOf = (template: string): number => this.#uses.get(`${sort} ${template}`) ?? 0;
    const [one, other] = [this.#pick(templates), this.#pick(templates)];
    const next = usesOf(one) <= usesOf(other) ? one : other;
    this.#uses.set(`${sort} ${next}`, usesOf(next) + 1);
    return next;
  }

  #pick<T>(items: readonly T[]): T {
    const item = items[this.#random.int(0, items.length - 1)];
    if (item === undefined) throw new Error('nothing to choose from');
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
 * Smaller statements: one of the expressions alone, or the same with a part that gives way to one of its own parts, or to the
 * simplest of its sort.
 */
export function* smaller(tree: Tree): Iterable<Tree> {
  for (const part of tree.sort === 'query' && tree.parts.length > 0 ? expressionsOf(tree) : []) {
    const hasColumn = [...treesIn(part)].some(({ sort }) => sort.startsWith('column'));
    yield { sort: 'alone', template: hasColumn ? ALONE_IN_ROWS : ALONE, parts: [part] };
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

/** What holes written `@sort` were filled with, the outer ones first. */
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
