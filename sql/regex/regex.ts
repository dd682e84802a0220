/**
 * POSIX regular expressions with PostgreSQL's semantics. The leftmost match wins. Among matches at that position the
 * longest wins, or the shortest if the expression is non-greedy. Matching time is linear in the length of the text,
 * except with backreferences.
 */
import { allEnds } from './all-ends.ts';
import type { Subject } from './automaton.ts';
import type { Span } from './groups.ts';
import { GroupFinder, addPosition } from './groups.ts';
import { Matcher } from './matcher.ts';
import { optionsOf, readDirectives } from './options.ts';
import { parseRegex } from './parser.ts';
import { prefixOf } from './prefix.ts';
import type { Node } from './syntax.ts';
import { threshold } from '../../base/thresholds.ts';

/** The span of the whole match, followed by the span of each group. A group that did not match is undefined. */
export type Match = readonly [Span, ...(Span | undefined)[]];

/**
 * Once the scans for match ends have read this many times the length of the text, `allEnds` finds all ends in one pass.
 */
const REREAD_MAX = threshold('regex.REREAD_MAX', 8, 0);
/** Characters that the scans may read in addition, so that a short text never needs `allEnds`. */
const FREE_READS = threshold('regex.FREE_READS', 1000, 0);

export class Regex {
  readonly groupCount: number;
  readonly #isFolded: boolean;
  readonly #root: Node;
  readonly #matcher: Matcher;
  /** The text to search for, if the pattern is a plain string. */
  readonly #literal: string | undefined;

  /**
   * `flags` takes the letters of PostgreSQL's regex functions, except `g`. Throws 2201B for an invalid pattern and
   * 22023 for an invalid flag.
   */
  constructor(pattern: string, flags = '') {
    const { source, options } = readDirectives(pattern, optionsOf(flags));
    const { node, groupCount } = parseRegex(source, options);
    this.groupCount = groupCount;
    this.#isFolded = options.isFolded;
    this.#root = node;
    this.#literal = literalOf(node);
    this.#matcher = new Matcher(node);
  }

  /** The literal prefix that every matching text starts with. May be empty. */
  get prefix(): string {
    return prefixOf(this.#root);
  }

  test(text: string): boolean {
    if (this.#literal !== undefined) return text.includes(this.#literal);
    if (this.#root.hasReferences) return this.exec(text) !== undefined;
    const subject = this.#matcher.subject(text);
    let isFound = false;
    const automaton = this.#matcher.automaton(this.#root, 'forward', !isAtTextStart(this.#root));
    automaton.scan(subject, 0, text.length, () => (isFound = true));
    return isFound;
  }

  exec(text: string): Match | undefined {
    return this.matches(text).next().value;
  }

  /**
   * Yields successive matches, starting at position `from`. After an empty match the search resumes one character
   * later.
   */
  *matches(text: string, from = 0): Generator<Match, undefined> {
    const subject = this.#matcher.subject(text);
    const starts = this.#startsIn(text, subject);
    const endOf = this.#endFinder(subject);
    let lastStart = this.#lastStart(subject, from);
    for (let start = starts.indexOf(1, from); start >= 0;) {
      while (start > lastStart) {
        // When a backreference fails, PostgreSQL resumes the search at the next character, unless that is the end of
        // the text.
        const next = lastStart + ((text.codePointAt(lastStart) ?? 0) > 0xffff ? 2 : 1);
        if (next >= text.length) return undefined;
        lastStart = this.#lastStart(subject, next);
      }
      const match = this.#root.hasReferences
        ? this.#tryEnds(subject, start)
        : this.#matchOf(subject, start, endOf(start));
      if (match !== undefined) yield match;
      const end = match?.[0][1] ?? start;
      start = starts.indexOf(1, end > start ? end : start + 1);
      if (match !== undefined && start >= 0) lastStart = this.#lastStart(subject, start);
    }
    return undefined;
  }

  /**
   * For a pattern with backreferences, returns the earliest possible match end at or after `from`, which is also the
   * last position where that match can start. Returns Infinity for other patterns.
   */
  #lastStart(subject: Subject, from: number): number {
    if (!this.#root.hasReferences) return Infinity;
    const { length } = subject.text;
    return this.#matcher
      .automaton(this.#root, 'forward', true)
      .scan(subject, from, length, () => true);
  }

  #startsIn(text: string, subject: Subject): Uint8Array {
    if (!isAtTextStart(this.#root)) return this.#matcher.starts(text, subject);
    const only = new Uint8Array(1);
    this.#matcher.automaton(this.#root, 'forward').scan(subject, 0, text.length, () => {
      only[0] = 1;
      return true;
    });
    return only;
  }

  #endFinder(subject: Subject): (start: number) => number {
    const { length } = subject.text;
    const isShort = this.#root.prefers === 'short';
    const automaton = this.#matcher.automaton(this.#root, 'forward');
    let readCount = 0;
    let ends: Int32Array | undefined;
    return (start) => {
      if (readCount > REREAD_MAX.value * length + FREE_READS.value)
        ends ??= allEnds(this.#matcher, subject, this.#root.prefers);
      if (ends !== undefined) return ends[start] ?? start;
      let end = start;
      const stop = automaton.scan(subject, start, length, (at) => {
        end = at;
        return isShort;
      });
      readCount += stop - start;
      return end;
    };
  }

  #matchOf(subject: Subject, start: number, end: number): Match | undefined {
    const whole: Span = [start, end];
    if (this.groupCount === 0) return [whole];
    const finder = new GroupFinder(this.#matcher, subject, this.#isFolded);
    if (!finder.find(this.#root, start, end)) return undefined;
    return [whole, ...Array.from({ length: this.groupCount }, (_, i) => finder.groups[i + 1])];
  }

  /**
   * Tries the candidate ends in order of preference and returns the first match whose backreferences succeed. The
   * automata only approximate backreferences, so some candidates are false positives.
   */
  #tryEnds(subject: Subject, start: number): Match | undefined {
    const ends: number[] = [];
    this.#matcher
      .automaton(this.#root, 'forward')
      .scan(subject, start, subject.text.length, (at) => {
        addPosition(ends, at);
        return false;
      });
    if (this.#root.prefers !== 'short') ends.reverse();
    for (const end of ends) {
      const match = this.#matchOf(subject, start, end);
      if (match !== undefined) return match;
    }
    return undefined;
  }
}

function literalOf(node: Node): string | undefined {
  const parts = node.kind === 'sequence' ? node.parts : [node];
  const texts = parts.map((part) => (part.kind === 'set' ? part.set.only : undefined));
  return texts.includes(undefined) ? undefined : texts.join('');
}

/** Returns true if `node` is anchored, so that it can match only at the start of the text. */
function isAtTextStart(node: Node): boolean {
  switch (node.kind) {
    case 'edge':
      return node.edge === 'textStart';
    case 'sequence':
      return node.parts[0] !== undefined && isAtTextStart(node.parts[0]);
    case 'concat':
      return isAtTextStart(node.left);
    case 'group':
      return isAtTextStart(node.node);
    case 'either':
      return node.branches.every(isAtTextStart);
    default:
      return false;
  }
}
