/** A regular expression as instructions of a nondeterministic automaton, which reads forward or backward. */
import type { Alphabet } from './char-set.ts';
import type { Boundaries } from './boundaries.ts';
import { RegexError } from './regex-error.ts';
import type { Node } from './syntax.ts';
import { must } from '../../src/base/assert.ts';

export type Direction = 'forward' | 'backward';

export type Instruction =
  /** Takes a character of the set. */
  | { readonly op: 'take'; readonly set: number; readonly next: number }
  | { readonly op: 'fork'; readonly next: number[] }
  /** Goes on only where the condition holds between two characters. */
  | { readonly op: 'when'; readonly condition: number; readonly next: number }
  | { readonly op: 'done' };

export interface Program {
  readonly start: number;
  readonly code: readonly Instruction[];
}

/** Repetitions are written out, so that nested ones grow fast. */
const INSTRUCTIONS_MAX = 40_000;

/** Bounds the recursion over the common beginning of alternatives. */
const SHARED_DEPTH_MAX = 64;

/** The parts of a concatenation, in the order in which they are read. */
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
    return code.push(instruction) - 1;
  };
  /** Those that are being written: they repeat the characters of a group, and not its conditions on places. */
  let references = 0;
  /** The instruction where `each` begins, which goes on at `next`. */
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
   * Alternatives that begin alike share their instructions, as in a trie, so that a state lists few of them. The
   * first `depth` parts of all branches have been written.
   */
  const writeEither = (
    branches: readonly (readonly Node[])[],
    depth: number,
    next: number,
  ): number => {
    const groups = new Map<unknown, (readonly Node[])[]>();
    for (const parts of branches) {
      const part = parts[depth];
      const key = part?.kind === 'set' && depth < SHARED_DEPTH_MAX ? part.set.key : parts;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [parts]);
      else group.push(parts);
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
