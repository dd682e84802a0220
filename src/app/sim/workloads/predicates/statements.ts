/** The statements of the `predicates` workload. Each has its SQL text and a function that runs it on the model. */
import { must } from '../../../../../base/assert.ts';
import type { Condition } from './conditions.ts';
import { teamOf } from './conditions.ts';
import type { Row, Tables } from './tables.ts';
import { POINTS, TASK_COLUMNS, violationOf } from './tables.ts';

type Values = readonly (number | string | null | undefined)[];

/** The state of one transaction in the model. */
export interface ModelTxn {
  tables: Tables;
  /** The tables as of the last savepoint. */
  saved?: Tables;
  /** The last value drawn from the sequence. */
  currval?: number;
}

export interface Statement {
  readonly sql: string;
  readonly isWrite?: boolean;
  /** Whether the statement updates one row by its primary key. */
  readonly isByKey?: boolean;
  /** Whether the order of the result rows is defined. */
  readonly isOrdered?: boolean;
  /**
   * Runs the statement on the model, and returns the response that a client must see. `drawn` is the sequence value that
   * the client saw, which the model cannot predict.
   */
  readonly run: (txn: ModelTxn, drawn: number) => string;
}

export interface Assignment {
  readonly column: string;
  readonly sql: string;
  readonly value: (row: Row) => number | null;
}

interface SelectOptions {
  readonly orderBy?: readonly string[];
  readonly isDescending?: boolean;
  readonly limit?: number;
  readonly offset?: number;
  readonly lock?: string;
}

/** Formats a response for comparison. */
export function responseOf(tag: string, rows: readonly Values[], isOrdered = false): string {
  const lines = rows.map((row) => ` (${row.map(String).join(', ')})`);
  return tag + (isOrdered ? lines : lines.sort()).join('');
}

const selected = (rows: readonly Values[], isOrdered = false): string =>
  responseOf(`SELECT ${rows.length}`, rows, isOrdered);

const project = (rows: readonly Row[], columns: readonly string[]): Values[] =>
  rows.map((row) => columns.map((column) => row[column]));

const matching = (tables: Tables, table: keyof Tables, { test }: Condition): Row[] =>
  tables[table].filter((row) => test(row, tables) === true);

/** Compares rows as ORDER BY does, with NULL as the largest value. */
function compareRows(a: Row, b: Row, columns: readonly string[]): number {
  const column = columns.find((each) => a[each] !== b[each]);
  return column === undefined ? 0 : (a[column] ?? Infinity) - (b[column] ?? Infinity);
}

/** With a limit, `orderBy` must determine the result: it includes either `id` or all of `columns`. */
export function select(
  table: keyof Tables,
  columns: readonly string[],
  where: Condition,
  { orderBy = [], isDescending = false, limit, offset = 0, lock }: SelectOptions = {},
): Statement {
  const isOrdered = orderBy.length > 0;
  const keys = orderBy.map((column) => (isDescending ? `${column} DESC` : column));
  const clauses = [
    `SELECT ${columns.join(', ')} FROM ${table} WHERE ${where.sql}`,
    isOrdered ? `ORDER BY ${keys.join(', ')}` : '',
    limit === undefined ? '' : `LIMIT {${limit}}`,
    offset === 0 ? '' : `OFFSET ${offset}`,
    lock ?? '',
  ];
  return {
    sql: clauses.filter((clause) => clause !== '').join(' '),
    isOrdered,
    run({ tables }) {
      const rows = matching(tables, table, where);
      rows.sort((a, b) => compareRows(a, b, orderBy) * (isDescending ? -1 : 1));
      return selected(project(rows.slice(offset).slice(0, limit), columns), isOrdered);
    },
  };
}

export function exists(where: Condition): Statement {
  return {
    sql: `SELECT EXISTS (SELECT 1 FROM tasks WHERE ${where.sql})`,
    run: ({ tables }) => selected([[matching(tables, 'tasks', where).length > 0 ? 't' : 'f']]),
  };
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const AGGREGATES = {
  'count(*)': (rows: readonly Row[]) => rows.length,
  'count(state)': (rows: readonly Row[]) => rows.filter((row) => row['state'] !== null).length,
  'sum(points)': (rows: readonly Row[]) =>
    rows.length === 0 ? null : sum(rows.map((row) => Number(row['points']))),
  'max(points)': (rows: readonly Row[]) =>
    rows.length === 0 ? null : Math.max(...rows.map((row) => Number(row['points']))),
};

export function aggregate(call: keyof typeof AGGREGATES, where: Condition): Statement {
  return {
    sql: `SELECT ${call} FROM tasks WHERE ${where.sql}`,
    run: ({ tables }) => selected([[AGGREGATES[call](matching(tables, 'tasks', where))]]),
  };
}

export function countByState(where: Condition): Statement {
  return {
    sql: `SELECT state, count(*) FROM tasks WHERE ${where.sql} GROUP BY state`,
    run({ tables }) {
      const states = matching(tables, 'tasks', where).map((row) => row['state']);
      const count = (state: unknown): number => states.filter((each) => each === state).length;
      return selected([...new Set(states)].map((state) => [state, count(state)]));
    },
  };
}

/** Joins the matching tasks with their teams. An outer join also returns the teams without such a task. */
export function join(where: Condition, isOuter: boolean): Statement {
  return {
    sql: `SELECT budget, points FROM teams ${isOuter ? 'LEFT JOIN' : 'JOIN'} (SELECT * FROM tasks WHERE ${where.sql}) t ON t.team = teams.id`,
    run({ tables }) {
      const tasks = matching(tables, 'tasks', where);
      const isAlone = (team: Row): boolean => !tasks.some((task) => task['team'] === team['id']);
      return selected([
        ...tasks.map((task) => [teamOf(task, tables)['budget'], task['points']]),
        ...(isOuter ? tables.teams.filter(isAlone) : []).map((team) => [team['budget'], null]),
      ]);
    },
  };
}

/** A scan whose filter raises an error for a row with this number of points. */
export function divide(points: number): Statement {
  return {
    sql: `SELECT id FROM tasks WHERE 1 / (points - {${points}}) = 1`,
    run({ tables: { tasks } }) {
      if (tasks.some((row) => row['points'] === points)) return 'ERROR 22012';
      return selected(tasks.filter((row) => row['points'] === points + 1).map(({ id }) => [id]));
    },
  };
}

export function assign(column: string, value: number | null): Assignment {
  return { column, sql: value === null ? 'NULL' : `{${value}}`, value: () => value };
}

/** Adds to a column, modulo `POINTS`. */
export function rotate(column: string, by: number): Assignment {
  return {
    column,
    sql: `(${column} + {${by}}) % ${POINTS}`,
    value: (row) => (Number(row[column]) + by) % POINTS,
  };
}

export function subtract(column: string, amount: number): Assignment {
  return { column, sql: `${column} - {${amount}}`, value: (row) => Number(row[column]) - amount };
}

/** Replaces the rows of a table and returns `response`, unless they violate a constraint. */
function store(txn: ModelTxn, table: keyof Tables, rows: Row[], response: string): string {
  const violation = table === 'tasks' ? violationOf(rows) : undefined;
  if (violation !== undefined) return `ERROR ${violation}`;
  rows.sort((a, b) => compareRows(a, b, ['id']));
  const { teams, tasks } = txn.tables;
  txn.tables = table === 'tasks' ? { teams, tasks: rows } : { teams: rows, tasks };
  return response;
}

export function update(
  table: keyof Tables,
  { column, sql, value }: Assignment,
  where: Condition,
  returning: readonly string[] = [],
): Statement {
  const suffix = returning.length === 0 ? '' : ` RETURNING ${returning.join(', ')}`;
  return {
    sql: `UPDATE ${table} SET ${column} = ${sql} WHERE ${where.sql}${suffix}`,
    isWrite: true,
    isByKey: where.sql.startsWith('id = '),
    run(txn) {
      const old = matching(txn.tables, table, where);
      const changed = old.map((row) => Object.assign({}, row, { [column]: value(row) }));
      const rows = [...txn.tables[table].filter((row) => !old.includes(row)), ...changed];
      const returned = returning.length === 0 ? [] : project(changed, returning);
      return store(txn, table, rows, responseOf(`UPDATE ${old.length}`, returned));
    },
  };
}

export function remove(where: Condition): Statement {
  return {
    sql: `DELETE FROM tasks WHERE ${where.sql}`,
    isWrite: true,
    run(txn) {
      const old = matching(txn.tables, 'tasks', where);
      const rows = txn.tables.tasks.filter((row) => !old.includes(row));
      return store(txn, 'tasks', rows, `DELETE ${old.length}`);
    },
  };
}

/** Stores an aggregate in a team's row. The client sees only the row count. */
export function summarize(team: number, where: Condition): Statement {
  return {
    sql: `UPDATE teams SET budget = (SELECT count(*) FROM tasks WHERE ${where.sql}) WHERE id = {${team}}`,
    isWrite: true,
    run(txn) {
      const budget = matching(txn.tables, 'tasks', where).length;
      const rows = txn.tables.teams.map((row) =>
        row['id'] === team ? Object.assign({}, row, { budget }) : row,
      );
      return store(txn, 'teams', rows, 'UPDATE 1');
    },
  };
}

/** Inserts a task. If `task` has no id, the sequence supplies one. */
export function insert(
  task: Row,
  suffix: '' | ' RETURNING id' | ' ON CONFLICT DO NOTHING' = '',
): Statement {
  const values = TASK_COLUMNS.map((column) => {
    const value = task[column];
    return value === undefined ? 'DEFAULT' : assign(column, value).sql;
  });
  return {
    sql: `INSERT INTO tasks VALUES (${values.join(', ')})${suffix}`,
    isWrite: true,
    run(txn, drawn) {
      if (task['id'] === undefined) txn.currval = drawn;
      const rows = [...txn.tables.tasks, Object.assign({ id: drawn }, task)];
      if (suffix === ' ON CONFLICT DO NOTHING' && violationOf(rows) !== undefined)
        return 'INSERT 0 0';
      const returned = suffix === ' RETURNING id' ? [[drawn]] : [];
      return store(txn, 'tasks', rows, responseOf('INSERT 0 1', returned));
    },
  };
}

export const CURRVAL: Statement = {
  sql: "SELECT currval('tasks_id_seq')",
  run: ({ currval }) => selected([[currval]]),
};

export const SAVEPOINT: Statement = {
  sql: 'SAVEPOINT s',
  run(txn) {
    txn.saved = txn.tables;
    return 'SAVEPOINT';
  },
};

export const RELEASE: Statement = { sql: 'RELEASE s', run: () => 'RELEASE' };

export const ROLLBACK_TO: Statement = {
  sql: 'ROLLBACK TO s',
  run(txn) {
    txn.tables = must(txn.saved);
    return 'ROLLBACK';
  },
};
