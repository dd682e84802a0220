/** All story generators, by the name that `--story` takes. Each has its recorded answers in `recorded/NAME.jsonl`. */
import { largeObjectStory } from './large-objects.ts';
import { returnedRowsStory } from './returned-rows.ts';
import { newerTableStory } from './newer-tables.ts';
import { eventTriggerStory } from './event-triggers.ts';
import { referentialStory } from './referential-changes.ts';
import { schemaChangeStory } from './schema-changes.ts';
import { sqlJsonStory } from './sql-json.ts';
import { smallFunctionsStory } from './small-functions.ts';
import { smallExtensionStory } from './small-extensions.ts';
import type { StoryGenerator } from './story.ts';
import { rowVersionStory } from './row-versions.ts';
import { vectorStory } from './vectors.ts';
import { collationStory } from './collations.ts';
import { combinedStory } from './combined/combined-story.ts';

export type Generators = Readonly<Record<string, StoryGenerator>>;

export const STORIES_OF_15: Generators = {
  'event-triggers': eventTriggerStory,
  'referential-changes': referentialStory,
  'schema-changes': schemaChangeStory,
};

/** These need PostgreSQL 18 with pgvector. */
// prettier-ignore
export const STORIES_OF_18: Generators = {
  'row-versions': rowVersionStory,
  'sql-json': sqlJsonStory,
  'large-objects': largeObjectStory,
  'returned-rows': returnedRowsStory,
  'small-functions': smallFunctionsStory,
  'small-extensions': smallExtensionStory,
  vectors: vectorStory,
  'newer-tables': newerTableStory,
  collations: collationStory,
  combined: combinedStory,
};

/** Returns the number of real nodes that the stories of these generators need. */
export function nodesFor(names: readonly string[]): number {
  return names.includes('combined') ? 1 : 0;
}

export const STORY_GENERATORS: Generators = { ...STORIES_OF_15, ...STORIES_OF_18 };
