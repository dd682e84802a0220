/**
 * Leaves features out of a grammar (swarm testing). One feature often turns off the fast path of another, so statements
 * that have a little of everything would never reach that path.
 */
import type { Grammar } from '../../grammar/grammar.ts';
import type { Dice } from '../story.ts';
import { HOLE, ruleOf } from '../story.ts';

/** Each pattern matches the templates that use a feature. */
const FEATURES = [
  // Users' functions, subqueries, views, and tables other than `#own`.
  { pattern: /\b(mix|weigh_\w|either_\w|\w_of|\w_in_#\w+|rows_of_#\w+)\(/, absence: 0.45 },
  { pattern: /\(select\b/, absence: 0.15 },
  { pattern: /\}_(all|some)\b/, absence: 0.3 },
  { pattern: /^t\d$/, absence: 0.3 },
];

/** Returns the grammar without a random set of features. */
export function withSomeFeatures(dice: Dice, grammar: Grammar): Grammar {
  const absent = FEATURES.filter(({ absence }) => dice.chance(absence));
  return without(grammar, (template) => absent.some(({ pattern }) => pattern.test(template)));
}

/** Removes the unwanted templates, and then those that need a rule of which nothing is left. */
function without(grammar: Grammar, isUnwanted: (template: string) => boolean): Grammar {
  const emptied = new Set<string>();
  const rest: Record<string, readonly string[]> = {};
  for (const [name, templates] of Object.entries(grammar)) {
    const kept = templates.filter((template) => !isUnwanted(template));
    if (kept.length === 0) emptied.add(name);
    else rest[name] = kept;
  }
  if (emptied.size === 0) return rest;
  return without(rest, (template) =>
    (template.match(HOLE) ?? []).some((hole) => emptied.has(ruleOf(hole))),
  );
}
