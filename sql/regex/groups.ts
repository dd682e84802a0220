/**
 * Finds what each capture group matched, given the span of the whole match. From left to right, each part takes as much
 * (greedy) or as little (non-greedy) as the rest of the pattern allows. Without backreferences the first choice is
 * always right, and each part takes time linear in the length of the match. With backreferences the search backtracks,
 * up to a step limit.
 */
import type { Subject } from './automaton.ts';
import type { Matcher } from './matcher.ts';
import { RegexError } from './regex-error.ts';
import type { Node } from './syntax.ts';
import { repeatNode } from './syntax.ts';
import { spend } from '../../base/work-budget.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

export type Span = readonly [start: number, end: number];

/**
 * Appends a position and periodically checks for free heap. The list can get as long as the text, and growing it
 * allocates a copy 1.5 times its size.
 */
export function addPosition(places: number[], at: number): void {
  if ((places.push(at) & 0xffff) === 0) requireHeap(places.length * 12);
}

const STEPS_MAX = 2_000_000;
/** Maximum number of iterations of a repetition with backreferences. Each iteration is a recursive call. */
const ITERATIONS_MAX = 2000;

type Repeat = Extract<Node, { kind: 'repeat' }>;

export class GroupFinder {
  readonly #matcher: Matcher;
  readonly #subject: Subject;
  readonly #isFolded: boolean;
  /** Captured spans by group number. Index 0 is unused. */
  groups: (Span | undefined)[] = [];
  #steps = 0;

  constructor(matcher: Matcher, subject: Subject, isFolded: boolean) {
    this.#matcher = matcher;
    this.#subject = subject;
    this.#isFolded = isFolded;
  }

  /**
   * Records the captures of `node`, which the automaton has already matched from `start` to `end`. Returns false only
   * if a backreference does not match.
   */
  find(node: Node, start: number, end: number): boolean {
    if (!node.hasGroups) return true;
    spend(2);
    if (++this.#steps > STEPS_MAX) throw new RegexError('regular expression is too complex');
    switch (node.kind) {
      case 'group':
        if (!this.find(node.node, start, end)) return false;
        this.groups[node.index] = [start, end];
        return true;
      case 'reference':
        return this.#equalsCapture(this.groups[node.index], start, end);
      case 'either':
        return node.branches.some(
          (branch) => this.#matches(branch, start, end) && this.find(branch, start, end),
        );
      case 'concat':
        return this.#divide(node.left, node.right, start, end);
      case 'repeat':
        return this.#repeat(node, start, end);
      default:
        return true;
    }
  }

  #repeat(repeat: Repeat, start: number, end: number): boolean {
    const { node, min } = repeat;
    if (node.kind === 'reference') return this.#isRepeated(node.index, repeat, start, end);
    if (start === end && min === 0) {
      // A greedy operand prefers one empty iteration to no iteration.
      if (node.prefers !== 'short' && this.#matches(node, start, end)) this.find(node, start, end);
      return true;
    }
    if (!repeat.hasReferences) return this.#findLastIteration(repeat, start, end);
    // Empty iterations count only if they are needed to reach the minimum.
    const max = Math.max(min, Math.min(repeat.max, end - start));
    return this.#tryIterations({ ...repeat, min: Math.max(min, 1), max }, 1, start, end);
  }

  #matches(node: Node, start: number, end: number): boolean {
    let isWhole = false;
    this.#matcher
      .automaton(node, 'forward')
      .scan(this.#subject, start, end, (at) => (isWhole = at === end));
    return isWhole;
  }

  #divide(left: Node, right: Node, start: number, end: number): boolean {
    const forward = this.#matcher.automaton(left, 'forward');
    const backward = this.#matcher.automaton(right, 'backward');
    const isLong = left.prefers !== 'short';
    const marks = new Uint8Array(end - start + 1);
    const mark = (at: number): boolean => {
      marks[at - start] = 1;
      return false;
    };
    let isFound = false;
    const attempt = (at: number): boolean => {
      if (marks[at - start] !== 1) return false;
      const before = left.hasReferences || right.hasReferences ? [...this.groups] : undefined;
      isFound = this.find(left, start, at) && this.find(right, at, end);
      if (!isFound && before !== undefined) this.groups = before;
      return isFound;
    };
    // The first scan marks possible split points. The second scan runs in the direction that reaches the preferred one
    // first.
    if (isLong) {
      forward.scan(this.#subject, start, end, mark);
      backward.scan(this.#subject, end, start, attempt);
    } else {
      backward.scan(this.#subject, end, start, mark);
      forward.scan(this.#subject, start, end, attempt);
    }
    return isFound;
  }

  /**
   * Finds the last iteration of a repetition and records its captures. Each iteration is as long or short as it
   * prefers, provided that the remaining iterations can still reach `end`.
   */
  #findLastIteration(repeat: Repeat, start: number, end: number): boolean {
    const { node, max } = repeat;
    let from = start;
    let allowed = this.#positionsReachingEnd(repeat, max - 1, start, end);
    for (let round = 1; ; round++) {
      const to = this.#iterationEnd(
        node,
        from,
        end,
        (at) => at > from && allowed[at - start] === 1,
      );
      if (to === undefined || to === end) return this.find(node, from, end);
      from = to;
      if (max !== Infinity)
        allowed = this.#positionsReachingEnd(repeat, max - round - 1, start, end);
    }
  }

  #iterationEnd(
    node: Node,
    from: number,
    end: number,
    isAllowed: (at: number) => boolean,
  ): number | undefined {
    let best: number | undefined;
    this.#matcher.automaton(node, 'forward').scan(this.#subject, from, end, (at) => {
      if (!isAllowed(at)) return false;
      best = at;
      return node.prefers === 'short';
    });
    return best;
  }

  /**
   * Marks with 1 each position from which at most `max` iterations can reach `end`. Indexes are relative to `start`.
   */
  #positionsReachingEnd(repeat: Repeat, max: number, start: number, end: number): Uint8Array {
    const marks = new Uint8Array(end - start + 1);
    marks[end - start] = 1;
    if (max <= 0) return marks;
    const rest = max === Infinity ? repeat : repeatNode(repeat.node, 0, max, repeat.prefers);
    this.#matcher.automaton(rest, 'backward').scan(this.#subject, end, start, (at) => {
      marks[at - start] = 1;
      return false;
    });
    return marks;
  }

  /**
   * Splits the text into iterations by backtracking, as PostgreSQL does. An iteration may reach `end` only if the
   * minimum count has been reached.
   */
  #tryIterations(repeat: Repeat, round: number, from: number, end: number): boolean {
    const { node, min, max } = repeat;
    if (round > ITERATIONS_MAX) throw new RegexError('regular expression is too complex');
    const isEmptyNeeded = round < min && min - round >= end - from;
    const places: number[] = [];
    this.#matcher.automaton(node, 'forward').scan(this.#subject, from, end, (at) => {
      if (at === end ? round >= min : round < max && (at > from || isEmptyNeeded))
        addPosition(places, at);
      return false;
    });
    if (node.prefers !== 'short') places.reverse();
    const before = [...this.groups];
    for (const to of places) {
      clearCaptures(node, this.groups);
      if (
        this.find(node, from, to) &&
        (to === end || this.#tryIterations(repeat, round + 1, to, end))
      ) {
        return true;
      }
      this.groups = [...before];
    }
    return false;
  }

  /**
   * Returns true if the span consists of an allowed number of copies of the group's capture. An empty capture satisfies
   * any count.
   */
  #isRepeated(index: number, { min, max }: Repeat, start: number, end: number): boolean {
    const group = this.groups[index];
    if (group === undefined) return false;
    const length = group[1] - group[0];
    if (length === 0 || start === end) return start === end && (length === 0 || min === 0);
    const count = (end - start) / length;
    if (!Number.isInteger(count) || count < min || count > max) return false;
    for (let at = start; at < end; at += length) {
      if (!this.#equalsCapture(group, at, at + length)) return false;
    }
    return true;
  }

  /** Returns true if the span equals the group's capture. A group that has not matched never compares equal. */
  #equalsCapture(group: Span | undefined, start: number, end: number): boolean {
    if (group === undefined) return false;
    const { text } = this.#subject;
    const [one, other] = [text.slice(...group), text.slice(start, end)];
    return one === other || (this.#isFolded && one.toLowerCase() === other.toLowerCase());
  }
}

/** Clears the captures inside `node`, so that an iteration does not see those of the previous iteration. */
function clearCaptures(node: Node, groups: (Span | undefined)[]): void {
  if (!node.hasGroups) return;
  switch (node.kind) {
    case 'group':
      groups[node.index] = undefined;
      clearCaptures(node.node, groups);
      return;
    case 'repeat':
      clearCaptures(node.node, groups);
      return;
    case 'concat':
      clearCaptures(node.left, groups);
      clearCaptures(node.right, groups);
      return;
    case 'either':
      for (const branch of node.branches) clearCaptures(branch, groups);
      return;
    default:
  }
}
