/** All story generators, by the name that `--story` takes. Each has its recorded answers in `recorded/NAME.jsonl`. */
import { schemaChangeStory } from './schema-changes.ts';
import type { StoryGenerator } from './story.ts';

export const STORY_GENERATORS: Readonly<Record<string, StoryGenerator>> = {
  'schema-changes': schemaChangeStory,
};
