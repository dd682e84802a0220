/**
 * Deferred parsing of deeply nested parentheses. Their contents are parsed after the rest of the statement, when the
 * JavaScript stack is shallow again, so the stack size does not limit the nesting depth. Until then the syntax tree
 * holds a placeholder, which is overwritten with the parsed node.
 */
import { Comma, LeftParen, RightParen } from '../lexer/tokens.ts';
import type { SqlToken } from '../lexer/tokens.ts';

export interface DeferredPart {
  /** Token indexes of the part's first token and of its closing parenthesis. */
  readonly start: number;
  readonly end: number;
  /** Number of constructs that enclose the part. */
  readonly nesting: number;
  readonly parse: () => object;
  /** The placeholder node into which the parsed result is copied. */
  readonly standIn: object;
}

export class DeferredParts {
  readonly #waiting: DeferredPart[] = [];
  readonly #standIns = new Set<object>();
  /** The copies into placeholders: first those of the statement's own level, then a list for each parsed part. */
  #copies: (() => void)[][] = [[]];
  /** Matching parentheses, cached per token list because a long text is parsed in several calls. */
  readonly #closings = new WeakMap<readonly SqlToken[], ReadonlyMap<number, Closing>>();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(part: DeferredPart): void {
    this.#waiting.push(part);
    this.#standIns.add(part.standIn);
  }

  /** Removes and returns the next part to parse. Pass its result to `replaceLater`. */
  take(): DeferredPart | undefined {
    const part = this.#waiting.pop();
    if (part !== undefined) this.#copies.push([]);
    return part;
  }

  /** Makes `finish` overwrite a node with the result of `make`, which may inspect the placeholders inside that node. */
  replaceLater(standIn: object, make: () => object): void {
    this.#standIns.add(standIn);
    this.#copies.at(-1)?.push(() => void Object.assign(standIn, make()));
  }

  /** Overwrites all placeholders. A part is parsed after the part that encloses it, so the reverse order is inside out. */
  finish(): void {
    for (let i = this.#copies.length - 1; i >= 0; i--) this.#copies[i]?.forEach((copy) => copy());
    this.clear();
  }

  isStandIn(node: object): boolean {
    return this.#standIns.has(node);
  }

  /** Returns the closing parenthesis that matches the token at `opening`, or undefined if there is none. */
  closingOf(tokens: readonly SqlToken[], opening: number): Closing | undefined {
    let closings = this.#closings.get(tokens);
    if (closings === undefined) this.#closings.set(tokens, (closings = closingsIn(tokens)));
    return closings.get(opening);
  }

  clear(): void {
    if (this.#standIns.size === 0) return;
    this.#waiting.length = 0;
    this.#standIns.clear();
    this.#copies = [[]];
  }
}

interface Closing {
  readonly index: number;
  /** True if the parentheses directly contain a comma-separated list. */
  readonly hasComma: boolean;
}

function closingsIn(tokens: readonly SqlToken[]): ReadonlyMap<number, Closing> {
  const closings = new Map<number, Closing>();
  const open: { readonly index: number; hasComma: boolean }[] = [];
  tokens.forEach(({ tokenType }, index) => {
    if (tokenType === LeftParen) open.push({ index, hasComma: false });
    const last = open.at(-1);
    if (tokenType === Comma && last !== undefined) last.hasComma = true;
    if (tokenType !== RightParen || last === undefined) return;
    open.pop();
    closings.set(last.index, { index, hasComma: last.hasComma });
  });
  return closings;
}
