/**
 * POSIX regular expressions as PostgreSQL matches them: the leftmost match, and of several there the longest, or the
 * shortest where the expression prefers that. The time is linear in the text, but for references to groups.
 */
import { allEnds } from './all-ends.ts';
import type { Subject } from './automaton.ts';
import type { Span } from './groups.ts';
import { GroupFinder, addPlace } from './groups.ts';
import { Matcher } from './matcher.ts';
import { optionsOf, readDirectives } from './options.ts';
import { parseRegex } from './parser.ts';
import { prefixOf } from './prefix.ts';
import type { Node } from './syntax.ts';

/** Where the whole has matched, then each group; undefined for one that has not. */
export type Match = readonly [Span, ...(Span | undefined)[]];

/** When more characters than this times the text's length were read for ends of matches, all are found at once. */
const REREAD_MAX = 8;

export class Regex {
  readonly groupCount: number;
  readonly #isFolded: boolean;
  readonly #root: Node;
  readonly #matcher: Matcher;
  /** Where the expression is nothing but a text. */
  readonly #literal: string | undefined;

  /** `flags` are those of PostgreSQL's functions, without `g`; 2201B for a bad pattern, 22023 for a bad flag. */
  constructor(pattern: string, flags = '') {
    const { source, options } = readDirectives(pattern, optionsOf(flags));
    const { node, groupCount } = parseRegex(source, options);
    this.groupCount = groupCount;
    this.#isFolded = options.isFolded;
    this.#root = node;
    this.#literal = literalOf(node);
    this.#matcher = new Matcher(node);
  }

  /** All texts that match begin so. */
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

  /** One after the other, from the place `from`; behind an empty match the search goes on a character later. */
  *matches(text: string, from = 0): Generator<Match, undefined> {
    const subject = this.#matcher.subject(text);
    const starts = this.#startsIn(text, subject);
    const endOf = this.#endFinder(subject);
    let lastStart = this.#lastStart(subject, from);
    for (let start = starts.indexOf(1, from); start >= 0;) {
      while (start > lastStart) {
        // PostgreSQL looks behind a place where a reference did not hold, but not at the end of the text.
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

  /** With references: the first place from `from` on where a match may end, and so the last where that one may begin. */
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
      if (readCount > REREAD_MAX * length + 1000)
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

  /** With references the automata find more than there is: the preferred end that holds is the match's. */
  #tryEnds(subject: Subject, start: number): Match | undefined {
    const ends: number[] = [];
    this.#matcher
      .automaton(this.#root, 'forward')
      .scan(subject, start, subject.text.length, (at) => {
        addPlace(ends, at);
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

/** It can match at the beginning of a text only. */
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
