/**
 * Random WHERE conditions on the table `tasks`, each as SQL and as a function for the model. In the SQL, an integer in
 * braces is a value that the client sends either as a literal or as a parameter.
 */
import { must } from '../../../../../base/assert.ts';
import type { Random } from '../../../../../base/env/env.ts';
import type { Row, Tables } from './tables.ts';
import { POINTS, STATES, TASK_IDS, TEAMS } from './tables.ts';

export interface Condition {
  readonly sql: string;
  /** Returns null where SQL's result is unknown. */
  readonly test: (row: Row, tables: Tables) => boolean | null;
}

const OPERATORS = {
  '=': (a: number, b: number) => a === b,
  '<>': (a: number, b: number) => a !== b,
  '<': (a: number, b: number) => a < b,
  '>=': (a: number, b: number) => a >= b,
};

export const EVERY_ROW: Condition = { sql: 'true', test: () => true };

export function oneOf<T>(random: Random, choices: readonly T[]): T {
  return must(choices[random.int(0, choices.length - 1)]);
}

export function compare(column: string, operator: keyof typeof OPERATORS, to: number): Condition {
  return {
    sql: `${column} ${operator} {${to}}`,
    test: (row) => (row[column] === null ? null : OPERATORS[operator](Number(row[column]), to)),
  };
}

export function and(left: Condition, right: Condition): Condition {
  return {
    sql: `${left.sql} AND ${right.sql}`,
    test(row, tables) {
      const [a, b] = [left.test(row, tables), right.test(row, tables)];
      return a === false || b === false ? false : a && b;
    },
  };
}

function or(left: Condition, right: Condition): Condition {
  const { test } = not(and(not(left), not(right)));
  return { sql: `(${left.sql} OR ${right.sql})`, test };
}

function not({ sql, test }: Condition): Condition {
  return {
    sql: `NOT (${sql})`,
    test(row, tables) {
      const result = test(row, tables);
      return result === null ? null : !result;
    },
  };
}

/** Returns the row of `teams` that a task references. */
export function teamOf(task: Row, { teams }: Tables): Row {
  return must(teams[Number(task['team'])]);
}

/** Draws a condition that depends only on the row. */
function drawComparison(random: Random): Condition {
  const state = random.int(0, STATES - 1);
  const id = random.int(0, TASK_IDS);
  return oneOf<Condition>(random, [
    compare('team', '=', random.int(0, TEAMS - 1)),
    compare('team', oneOf(random, ['=', '<', '>=']), random.int(1, TEAMS - 1)),
    compare('state', '=', state),
    compare('state', oneOf(random, ['=', '<>']), state),
    compare('points', oneOf(random, ['=', '<', '>=']), random.int(1, POINTS - 1)),
    compare('slot', '=', state),
    and(compare('id', '>=', id), compare('id', '<', id + 4)),
    { sql: 'state IS NULL', test: (row) => row['state'] === null },
    { sql: `coalesce(state, 0) = {${state}}`, test: (row) => (row['state'] ?? 0) === state },
    {
      sql: `points IN ({${state}}, {${id}})`,
      test: (row) => row['points'] === state || row['points'] === id,
    },
    {
      sql: 'state < team',
      test: (row) => (row['state'] === null ? null : Number(row['state']) < Number(row['team'])),
    },
  ]);
}

/** Draws a condition that also depends on other rows. */
function drawSubquery(random: Random): Condition {
  const budget = random.int(1, POINTS - 1);
  const team = random.int(0, TEAMS - 1);
  return oneOf<Condition>(random, [
    {
      sql: `team IN (SELECT id FROM teams WHERE budget < {${budget}})`,
      test: (row, tables) => Number(teamOf(row, tables)['budget']) < budget,
    },
    {
      sql: 'EXISTS (SELECT 1 FROM teams WHERE teams.id = team AND budget >= points)',
      test: (row, tables) => Number(teamOf(row, tables)['budget']) >= Number(row['points']),
    },
    {
      sql: `points = (SELECT count(*) FROM tasks other WHERE other.team = {${team}})`,
      test: (row, { tasks }) =>
        row['points'] === tasks.filter((other) => other['team'] === team).length,
    },
    {
      sql: 'NOT EXISTS (SELECT 1 FROM tasks other WHERE other.state = tasks.state AND other.points > tasks.points)',
      test: ({ state, points }, { tasks }) =>
        state === null ||
        !tasks.some(
          (other) => other['state'] === state && Number(other['points']) > Number(points),
        ),
    },
  ]);
}

export function drawCondition(random: Random): Condition {
  const first = drawComparison(random);
  const drawn = random.next();
  if (drawn < 0.55) return first;
  if (drawn < 0.75) return and(first, drawComparison(random));
  if (drawn < 0.83) return or(first, drawComparison(random));
  if (drawn < 0.88) return not(first);
  return drawn < 0.94 ? drawSubquery(random) : and(first, drawSubquery(random));
}
