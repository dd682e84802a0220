/**
 * Intended differences from PostgreSQL that a story can run into. The manual lists them. A story that hits one ends
 * without a report.
 */
import { isInternal } from '../answer.ts';
import type { Compared } from '../comparison.ts';

const INTENDED: Readonly<Record<string, (step: Compared) => boolean>> = {
  'a new constraint of a domain is checked in arrays and fields': ({ text, theirs }) =>
    text.startsWith('alter domain') && theirs.startsWith('ERROR 0A000 cannot alter type'),
  'an attribute in use can be given the type that it has': ({ text, ours, theirs }) =>
    text.includes('alter attribute') && ours === 'ALTER TYPE' && theirs.includes('uses it'),
  'ON CONFLICT DO UPDATE through a view fails if the view hides the row': ({ ours }) =>
    ours.startsWith('ERROR 55000 conflicting row is not visible through view'),
  'ON CONFLICT DO UPDATE checks the policies before its WHERE clause': ({ text, ours, theirs }) =>
    /on conflict .*do update .* where /s.test(text) &&
    /^ERROR 42501 new row violates .* \(USING expression\)/.test(ours) &&
    !theirs.startsWith('ERROR 42501'),
  'REINDEX of a partitioned index runs in a transaction block': ({ ours, theirs }) =>
    ours === 'REINDEX' && theirs.startsWith('ERROR 25001'),
};

/** Returns the name of the intended difference that explains the step, or undefined if there is none. */
export function intendedInStory(step: Compared): string | undefined {
  if (isInternal(step.ours)) return undefined;
  return Object.entries(INTENDED).find(([, matches]) => matches(step))?.[0];
}
