/**
 * Generates stories that combine features: large values in long tables, constraints, foreign key actions, triggers,
 * policies, partitions, users' functions, subqueries in writes, and grouping sets. Each write is followed by a digest
 * of all tables. The stories need real nodes, because only a replica moves large values out of their rows.
 */
import type { Grammar } from '../../grammar/grammar.ts';
import type { Dice, Story } from '../story.ts';
import { ID_MAX, TABLES, expressionGrammar } from './expressions.ts';
import { withSomeFeatures } from './features.ts';
import { groupingStatements } from './grouping.ts';
import { LARGE_TYPES } from './large-types.ts';
import { queryGrammar } from './queries.ts';
import { ROLE, Schema, schemaGrammar } from './schema.ts';
import { writeGrammar } from './writes.ts';

const STEPS = 40;
/** Each step takes its new primary keys from a block of this size. */
const KEYS_PER_STEP = 10_000;

/** The rows with the lowest ids have a line each, which shows where a difference is. */
const DIGEST = [
  ...TABLES.map(
    (table) =>
      `select '${table}', least(id, ${ID_MAX + 1}), count(*), md5(string_agg(r::text, '' order by id)) from ${table} r group by 2`,
  ),
  "select 'log', 0, count(*), md5(string_agg(what, '' order by what collate \"C\")) from log",
].join(' union all ');
const STATE = 'select * from digest';

export function combinedStory(dice: Dice): Story {
  const types = { a: dice.pick(LARGE_TYPES), b: dice.pick(LARGE_TYPES) };
  const grammar: Grammar = {
    ...expressionGrammar(types),
    ...schemaGrammar(types),
    ...queryGrammar(types),
    ...writeGrammar(types),
  };
  let fresh = 0;
  const expandFor = (table: string, template: string, rules = grammar): string =>
    dice.expand({ ...rules, own: [table], fresh: [String(fresh)] }, template);
  const step = (i: number): string[] => {
    const table = dice.pick([...TABLES, 't1']);
    const rules = withSomeFeatures(dice, grammar);
    const expand = (template: string): string => expandFor(table, template, rules);
    const prepared = (): string[] => {
      fresh += KEYS_PER_STEP;
      const text = expand('#write').replace(/(?<=\.id (=|in) \(?)\d+/, '$$1');
      const run = (): string[] => [expand(`execute write${i}(#id)`), STATE];
      return [`prepare write${i}(int) as ${text}`, ...run(), ...run()];
    };
    const asAnyRole = (template: string): string[] => {
      fresh += KEYS_PER_STEP;
      return dice.chance(0.3)
        ? [`set role ${ROLE}`, expand(template), 'reset role']
        : [expand(template)];
    };
    const block = (): string[] => [
      'begin',
      ...asAnyRole('#write'),
      'savepoint s',
      ...asAnyRole('#write'),
      expand('#query'),
      dice.pick(['release s', 'rollback to s']),
      'commit',
      STATE,
    ];
    const kinds: readonly (readonly [weight: number, make: () => string[]])[] = [
      [12, () => asAnyRole('#query')],
      [5, () => groupingStatements(dice, expand, `report${i}`)],
      [12, () => [...asAnyRole('#write'), STATE]],
      [2, () => ['begin', ...asAnyRole('#sweepingWrite'), STATE, 'rollback']],
      [2, block],
      [2, prepared],
      [1, () => [expand('#nameWrite'), STATE]],
      [1, () => [expand('#addition')]],
      [1, () => [`set work_mem = '${dice.pick(['64kB', '256kB', '64MB'])}'`]],
    ];
    return dice.pick(kinds.flatMap(([weight, make]) => Array<typeof make>(weight).fill(make)))();
  };
  return {
    setup: [
      ...new Schema(dice, types, expandFor).statements(),
      `create view digest (name, id, count, hash) as ${DIGEST}`,
    ],
    statements: dice.several(STEPS, STEPS, step).flat(),
    contents: [STATE],
  };
}
