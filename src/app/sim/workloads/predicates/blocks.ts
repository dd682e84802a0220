/**
 * The transactions of the `predicates` workload. Random blocks cover many kinds of reads. Application patterns repeat
 * the same statements and write what they have read, so that the nodes can learn from them.
 */
import { must } from '../../../../../base/assert.ts';
import type { Random } from '../../../../../base/env/env.ts';
import type { Condition } from './conditions.ts';
import { EVERY_ROW, and, compare, drawCondition, oneOf } from './conditions.ts';
import type { ObservedSession } from './observed-session.ts';
import type { Assignment, Statement } from './statements.ts';
import * as sql from './statements.ts';
import type { Row } from './tables.ts';
import { POINTS, STATES, TASK_COLUMNS, TASK_IDS, TEAMS } from './tables.ts';

type Block = (session: ObservedSession, random: Random) => Promise<void>;

export const READ_TASKS = sql.select('tasks', TASK_COLUMNS, EVERY_ROW);
export const READ_TEAMS = sql.select('teams', ['id', 'budget', 'label'], EVERY_ROW);

const drawTeam = (random: Random): number => random.int(0, TEAMS - 1);
const drawState = (random: Random): number | null =>
  random.next() < 0.25 ? null : random.int(0, STATES - 1);
const byId = (id: number): Condition => compare('id', '=', id);
const anyTask = (random: Random): Condition => byId(random.int(0, TASK_IDS - 1));

/** Draws a task without an id. */
function drawTask(
  random: Random,
  team = drawTeam(random),
  points = random.int(0, POINTS - 1),
): Row {
  return { team, state: drawState(random), points, note: 0, slot: null };
}

function drawAssignment(random: Random): Assignment {
  return oneOf(random, [
    sql.assign('state', drawState(random)),
    sql.assign('state', drawState(random)),
    sql.assign('team', drawTeam(random)),
    sql.assign('points', random.int(0, POINTS - 1)),
    sql.rotate('points', random.int(0, 3)),
    sql.rotate('note', 1),
  ]);
}

export function drawRead(random: Random): Statement {
  const where = drawCondition(random);
  const column = oneOf(random, TASK_COLUMNS);
  const sorted = {
    orderBy: oneOf(random, [['id'], ['points', 'id'], ['state', 'id'], ['team', 'id']]),
    isDescending: random.next() < 0.4,
    limit: random.int(1, 2),
    offset: random.next() < 0.2 ? 1 : 0,
  };
  const lock = oneOf(random, ['FOR UPDATE', 'FOR SHARE']);
  return oneOf(random, [
    sql.select('tasks', [column], where),
    sql.select('tasks', ['id', column], where),
    sql.select('tasks', [column], anyTask(random)),
    sql.select('tasks', [column], and(anyTask(random), where)),
    sql.select('tasks', [column], where, sorted),
    sql.select('tasks', [column], where, { orderBy: [column], limit: sorted.limit }),
    sql.select('tasks', [column], where, oneOf(random, [{ lock }, { ...sorted, lock }])),
    sql.select('teams', [oneOf(random, ['budget', 'label'])], byId(drawTeam(random))),
    sql.exists(where),
    sql.aggregate('count(*)', where),
    sql.aggregate(oneOf(random, ['count(state)', 'sum(points)', 'max(points)']), where),
    sql.countByState(where),
    sql.join(where, random.next() < 0.5),
  ]);
}

export function drawWrite(random: Random): Statement {
  const task = Object.assign({ id: random.int(0, TASK_IDS - 1) }, drawTask(random));
  const where = drawCondition(random);
  return oneOf(random, [
    sql.update('tasks', drawAssignment(random), anyTask(random)),
    sql.update('tasks', drawAssignment(random), anyTask(random)),
    sql.update('tasks', drawAssignment(random), and(anyTask(random), where)),
    sql.update('tasks', drawAssignment(random), where),
    sql.update('tasks', drawAssignment(random), where, oneOf(random, [[], ['id', 'points']])),
    sql.update('teams', sql.rotate(oneOf(random, ['budget', 'label']), 1), byId(drawTeam(random))),
    sql.summarize(drawTeam(random), where),
    sql.remove(oneOf(random, [anyTask(random), and(where, drawCondition(random))])),
    sql.insert(task, ' ON CONFLICT DO NOTHING'),
    sql.insert(task, ' ON CONFLICT DO NOTHING'),
  ]);
}

/** Draws a statement that often fails with an error that depends on the data. */
function drawFailing(random: Random): Statement {
  return oneOf(random, [
    sql.insert(Object.assign({ id: random.int(0, TASK_IDS - 1) }, drawTask(random))),
    sql.update('tasks', sql.assign('slot', drawState(random)), anyTask(random)),
    sql.update('tasks', sql.subtract('points', random.int(1, 5)), anyTask(random)),
    sql.update('tasks', sql.subtract('points', 1), drawCondition(random)),
    sql.divide(random.int(0, POINTS - 1)),
  ]);
}

/** Inserts a task with a serial id, and learns the id from RETURNING or from `currval`. */
async function insertSerial(session: ObservedSession, random: Random, task: Row): Promise<void> {
  const isReturning = random.next() < 0.5;
  const returned = await session.run(sql.insert(task, isReturning ? ' RETURNING id' : ''));
  const insertion = must(session.observations.at(-1));
  insertion.drawn = returned ?? -1;
  if (isReturning && random.next() < 0.5) return;
  const currval = await session.run(sql.CURRVAL);
  insertion.drawn = must(returned ?? currval);
}

export const randomBlock: Block = async (session, random) => {
  for (let left = random.int(1, 3); left > 0; left--) {
    const drawn = random.next();
    if (drawn < 0.6) await session.run(drawRead(random));
    else if (drawn < 0.8) await session.run(drawWrite(random));
    else if (drawn < 0.85) await insertSerial(session, random, drawTask(random));
    else {
      await session.inSavepoint(async () => {
        if (random.next() < 0.5) await session.run(oneOf(random, [drawRead, drawWrite])(random));
        await session.run(drawFailing(random));
      });
    }
  }
  if (random.next() < 0.9) await session.run(drawWrite(random));
};

export const readEverything: Block = async (session) => {
  await session.run(READ_TASKS);
  await session.run(READ_TEAMS);
};

/** Reads a row, and writes back a value that the client computed. */
const increment: Block = async (session, random) => {
  const team = byId(drawTeam(random));
  const budget = must(await session.run(sql.select('teams', ['budget'], team)));
  await session.run(sql.update('teams', sql.assign('budget', (budget + 1) % POINTS), team));
};

/** Reads the maximum of a span, and inserts the next value into it. */
const append: Block = async (session, random) => {
  const team = drawTeam(random);
  const last = await session.run(sql.aggregate('max(points)', compare('team', '=', team)));
  await insertSerial(session, random, drawTask(random, team, ((last ?? 0) + 1) % POINTS));
};

/** Counts the rows of a span, and inserts a row or deletes the rows with serial ids. This keeps the table small. */
const limitTeam: Block = async (session, random) => {
  const team = drawTeam(random);
  const members = compare('team', '=', team);
  const count = must(await session.run(sql.aggregate('count(*)', members)));
  if (count < TASK_IDS / TEAMS) await insertSerial(session, random, drawTask(random, team));
  else await session.run(sql.remove(and(members, compare('id', '>=', TASK_IDS))));
};

/** Takes the first row of a queue, and moves it to the next state. */
const claim: Block = async (session, random) => {
  const state = random.int(0, STATES - 1);
  const first = { orderBy: ['points', 'id'], limit: 1 };
  const id = await session.run(sql.select('tasks', ['id'], compare('state', '=', state), first));
  if (id === undefined) return;
  await session.run(sql.update('tasks', sql.assign('state', (state + 1) % STATES), byId(id)));
};

/** Reads a row that other transactions often change, and writes elsewhere. */
const copyBudget: Block = async (session, random) => {
  const budget = must(await session.run(sql.select('teams', ['budget'], byId(drawTeam(random)))));
  await session.run(sql.update('tasks', sql.assign('note', budget), anyTask(random)));
};

/** Counts the rows in a state, and moves another row into or out of it. Two of these at once risk write skew. */
const balance: Block = async (session, random) => {
  const count = must(await session.run(sql.aggregate('count(*)', compare('state', '=', 0))));
  await session.run(sql.update('tasks', sql.assign('state', count < 4 ? 0 : 1), anyTask(random)));
};

/** Inserts a row if it is absent, and deletes it otherwise. */
const toggle: Block = async (session, random) => {
  const id = random.int(0, 1);
  const found = await session.run(sql.select('tasks', ['id'], byId(id)));
  const task = Object.assign({ id }, drawTask(random));
  await session.run(found === undefined ? sql.insert(task) : sql.remove(byId(id)));
};

export const PATTERNS = [
  increment,
  append,
  limitTeam,
  limitTeam,
  claim,
  copyBudget,
  balance,
  balance,
  toggle,
];
