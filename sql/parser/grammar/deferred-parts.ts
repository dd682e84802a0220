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
  /** The placeholder nodes into which the parsed result is copied. */
  readonly standIns: object[];
}

export class DeferredParts {
  readonly #waiting: DeferredPart[] = [];
  readonly #byStandIn = new Map<object, DeferredPart>();
  /** Matching parentheses, cached per token list because a long text is parsed in several calls. */
  readonly #closings = new WeakMap<readonly SqlToken[], ReadonlyMap<number, Closing>>();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(part: DeferredPart): void {
    this.#waiting.push(part);
    for (const standIn of part.standIns) this.#byStandIn.set(standIn, part);
  }

  /** Removes and returns the next part to parse. Pass its result to `done`. */
  take(): DeferredPart | undefined {
    return this.#waiting.pop();
  }

  done({ standIns }: DeferredPart, result: object): void {
    for (const standIn of standIns) this.#byStandIn.delete(standIn);
    // The result may itself be a placeholder. Its deferred part then takes over these placeholders.
    const inner = this.#byStandIn.get(result);
    for (const standIn of standIns) {
      if (inner === undefined) Object.assign(standIn, result);
      else {
        inner.standIns.push(standIn);
        this.#byStandIn.set(standIn, inner);
      }
    }
  }

  isWaiting(node: object): boolean {
    return this.#byStandIn.has(node);
  }

  /** Returns the closing parenthesis that matches the token at `opening`, or undefined if there is none. */
  closingOf(tokens: readonly SqlToken[], opening: number): Closing | undefined {
    let closings = this.#closings.get(tokens);
    if (closings === undefined) this.#closings.set(tokens, (closings = closingsIn(tokens)));
    return closings.get(opening);
  }

  clear(): void {
    this.#waiting.length = 0;
    this.#byStandIn.clear();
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
