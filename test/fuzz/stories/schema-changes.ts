/**
 * Generates stories (scenarios) that mix schema changes with writes on partitioned and inherited tables. The columns
 * have user-defined types, and the defaults, checks, indexes, views and triggers call routines. Names come from small
 * fixed sets and the generator keeps no model of the schema, so many statements fail. Their errors are compared too.
 */
import { CONTENTS, SCHEMA_GRAMMAR, SETUPS } from './schema-grammar.ts';
import type { Dice, Story } from './story.ts';

const STATEMENTS_MAX = 30;

export function schemaChangeStory(dice: Dice): Story {
  const expand = (template: string): string => dice.expand(SCHEMA_GRAMMAR, template);
  // A story that keeps to a few topics reaches deeper states than one that does a little of everything.
  const topics = ['#write', ...dice.several(2, 4, () => dice.pick(SCHEMA_GRAMMAR['topic'] ?? []))];
  const statements = dice.several(5, STATEMENTS_MAX, () => expand(dice.pick(topics)));
  const setup = SETUPS.flatMap((alternatives) => dice.pick(alternatives)).map(expand);
  return { setup, statements, contents: CONTENTS };
}
