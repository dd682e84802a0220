/** Differences that stories can meet and that the manual lists. A story ends without a report where it meets one. */
import type { Compared } from '../comparison.ts';

const INTENDED: Readonly<Record<string, (step: Compared) => boolean>> = {
  'a new constraint of a domain is checked in arrays and fields': ({ text, theirs }) =>
    text.startsWith('alter domain') && theirs.startsWith('ERROR 0A000 cannot alter type'),
  'an attribute in use can be given the type that it has': ({ text, ours, theirs }) =>
    text.includes('alter attribute') && ours === 'ALTER TYPE' && theirs.includes('uses it'),
  'REINDEX of a partitioned index runs in a transaction block': ({ ours, theirs }) =>
    ours === 'REINDEX' && theirs.startsWith('ERROR 25001'),
};

/** The name of the difference, or undefined if it is not intended. */
export function intendedInStory(step: Compared): string | undefined {
  if (step.ours.startsWith('ERROR XX000')) return undefined;
  return Object.entries(INTENDED).find(([, matches]) => matches(step))?.[0];
}
