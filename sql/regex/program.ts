/** A regular expression as instructions of a nondeterministic automaton, which reads forward or backward. */
import type { Alphabet } from './char-set.ts';
import type { Boundaries } from './boundaries.ts';
import { RegexError } from './regex-error.ts';
import type { Node } from './syntax.ts';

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
        return emit({ op: 'fork', next: each.branches.map((branch) => write(branch, next)) });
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
