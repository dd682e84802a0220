/**
 * Compiles a regular expression into the instructions of an NFA (Thompson's construction), which reads either forward
 * or backward.
 */
import { spend } from '../../base/work-budget.ts';
import type { Alphabet } from './char-set.ts';
import type { Boundaries } from './boundaries.ts';
import { RegexError } from './regex-error.ts';
import type { Node } from './syntax.ts';
import { must } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';

export type Direction = 'forward' | 'backward';

export type Instruction =
  /** Consumes one character that is in the set. */
  | { readonly op: 'take'; readonly set: number; readonly next: number }
  | { readonly op: 'fork'; readonly next: number[] }
  /** Continues only if the zero-width assertion is true at the current position. */
  | { readonly op: 'when'; readonly condition: number; readonly next: number }
  | { readonly op: 'done' };

export interface Program {
  readonly start: number;
  readonly code: readonly Instruction[];
}

/** Maximum program size. Counted repetitions are unrolled, so nested ones grow quickly. */
const INSTRUCTIONS_MAX = 40_000;

/** Maximum length of a prefix that alternatives share. It limits the recursion depth of `writeEither`. */
const SHARED_DEPTH_MAX = threshold('program.SHARED_DEPTH_MAX', 64, 0);

/** Returns the parts of a sequence in the order in which the automaton reads them. */
function partsOf(node: Node, direction: Direction): readonly Node[] {
  if (node.kind !== 'sequence') return [node];
  return direction === 'forward' ? node.parts : node.parts.toReversed();
}

export function compileProgram(
  node: Node,
  direction: Direction,
  alphabet: Alphabet,
  boundaries: Boundaries,
): Program {
  const code: Instruction[] = [{ op: 'done' }];
  const emit = (instruction: Instruction): number => {
    if (code.length >= INSTRUCTIONS_MAX) throw new RegexError('regular expression is too complex');
    spend(2);
    return code.push(instruction) - 1;
  };
  /**
   * Nesting depth of the backreferences being compiled. A backreference repeats the characters of its group, but not
   * the group's assertions.
   */
  let references = 0;
  /** Emits the instructions for `each`, continuing at `next`, and returns their entry point. */
  const write = (each: Node, next: number): number => {
    switch (each.kind) {
      case 'set':
        return emit({ op: 'take', set: alphabet.add(each.set), next });
      case 'edge':
      case 'look':
        return references > 0 ? next : emit({ op: 'when', condition: boundaries.add(each), next });
      case 'sequence':
        return direction === 'forward'
          ? each.parts.reduceRight((after, part) => write(part, after), next)
          : each.parts.reduce((after, part) => write(part, after), next);
      case 'concat':
        return direction === 'forward'
          ? write(each.left, write(each.right, next))
          : write(each.right, write(each.left, next));
      case 'either':
        return writeEither(
          each.branches.map((branch) => partsOf(branch, direction)),
          0,
          next,
        );
      case 'group':
        return write(each.node, next);
      case 'reference': {
        references++;
        const entry = write(each.node, next);
        references--;
        return entry;
      }
      case 'repeat':
        return writeRounds(each.node, each.min, each.max, next);
    }
  };
  /**
   * Emits an alternation. Branches with a common prefix share instructions, as in a trie, which keeps DFA states small.
   * The caller emits the first `depth` parts, which all branches have in common.
   */
  const writeEither = (
    branches: readonly (readonly Node[])[],
    depth: number,
    next: number,
  ): number => {
    const groups = new Map<unknown, (readonly Node[])[]>();
    for (const parts of branches) {
      const part = parts[depth];
      const key = part?.kind === 'set' && depth < SHARED_DEPTH_MAX.value ? part.set.key : parts;
      groups.getOrInsert(key, []).push(parts);
    }
    const entries = Array.from(groups.values(), (group) => {
      const parts = must(group[0]);
      if (group.length > 1) return write(must(parts[depth]), writeEither(group, depth + 1, next));
      return parts.slice(depth).reduceRight((after, part) => write(part, after), next);
    });
    return entries.length === 1 ? must(entries[0]) : emit({ op: 'fork', next: entries });
  };
  const writeRounds = (each: Node, min: number, max: number, next: number): number => {
    let entry = next;
    if (max === Infinity) {
      const again: number[] = [next];
      entry = emit({ op: 'fork', next: again });
      again.push(write(each, entry));
    } else {
      for (let round = min; round < max; round++) {
        entry = emit({ op: 'fork', next: [next, write(each, entry)] });
      }
    }
    for (let round = 0; round < min; round++) entry = write(each, entry);
    return entry;
  };
  return { start: write(node, 0), code };
}
