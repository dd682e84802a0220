/** The tables of the `predicates` workload, and their model: immutable rows in primary key order. */

/** A row by column name. Every column is an integer. */
export type Row = Readonly<Record<string, number | null>>;

export interface Tables {
  readonly teams: readonly Row[];
  readonly tasks: readonly Row[];
}

export const TEAMS = 3;
/** Clients choose task ids below this value. The sequence starts at it. */
export const TASK_IDS = 12;
/** The number of distinct values of `points`. */
export const POINTS = 10;
/** The number of distinct values of `state` and of `slot`, besides NULL. */
export const STATES = 3;
export const TASK_COLUMNS = ['id', 'team', 'state', 'points', 'note', 'slot'] as const;

export const INITIAL: Tables = {
  teams: Array.from({ length: TEAMS }, (_, id) => ({ id, budget: id, label: 0 })),
  tasks: [0, 1, 3, 4, 6, 7, 9, 10].map((id) => ({
    id,
    team: Math.floor(id / 2) % TEAMS,
    state: id % 4 === 3 ? null : id % 4,
    points: id % POINTS,
    note: 0,
    slot: null,
  })),
};

const valuesOf = (rows: readonly Row[]): string =>
  rows.map((row) => `(${Object.values(row).map(String).join(', ')})`).join(', ');

/** `team` and `slot` have indexes. `state` and `points` have none, and no filter uses `note` or `label`. */
export const SCHEMA = [
  'CREATE TABLE teams (id int PRIMARY KEY, budget int NOT NULL, label int NOT NULL)',
  `CREATE TABLE tasks (id serial PRIMARY KEY, team int NOT NULL REFERENCES teams, state int,
    points int NOT NULL CHECK (points >= 0), note int NOT NULL, slot int UNIQUE)`,
  'CREATE INDEX ON tasks (team)',
  'CREATE TABLE receipts (id int PRIMARY KEY)',
  `SELECT setval('tasks_id_seq', ${TASK_IDS}, false)`,
  `INSERT INTO teams VALUES ${valuesOf(INITIAL.teams)}`,
  `INSERT INTO tasks VALUES ${valuesOf(INITIAL.tasks)}`,
];

/** Returns the SQLSTATE of the constraint that the rows violate, if any. */
export function violationOf(tasks: readonly Row[]): string | undefined {
  if (tasks.some((row) => Number(row['points']) < 0)) return '23514';
  const hasDuplicates = (column: string): boolean => {
    const values = tasks.map((row) => row[column]).filter((value) => value !== null);
    return new Set(values).size < values.length;
  };
  return hasDuplicates('id') || hasDuplicates('slot') ? '23505' : undefined;
}
