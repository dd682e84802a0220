/** All story generators, by the name that `--story` takes. Each has its recorded answers in `recorded/NAME.jsonl`. */
import { referentialStory } from './referential-changes.ts';
import { schemaChangeStory } from './schema-changes.ts';
import type { StoryGenerator } from './story.ts';

export const STORY_GENERATORS: Readonly<Record<string, StoryGenerator>> = {
  'referential-changes': referentialStory,
  'schema-changes': schemaChangeStory,
};
