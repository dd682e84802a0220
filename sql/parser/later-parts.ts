/**
 * What stands deep within parentheses and is parsed once the rest of the statement is: then the JavaScript stack is
 * short again, so that it bounds no nesting. The tree has a stand-in meanwhile, which becomes what was parsed.
 */
import { Comma, LeftParen, RightParen } from './tokens.ts';
import type { SqlToken } from './tokens.ts';

export interface LaterPart {
  /** Index of its first token, and of the parenthesis that ends it. */
  readonly start: number;
  readonly end: number;
  /** Constructs around it. */
  readonly nesting: number;
  readonly parse: () => object;
  /** What is to become the result. */
  readonly standIns: object[];
}

export class LaterParts {
  readonly #waiting: LaterPart[] = [];
  readonly #byStandIn = new Map<object, LaterPart>();
  /** A long text is parsed in several calls. */
  readonly #closings = new WeakMap<readonly SqlToken[], ReadonlyMap<number, Closing>>();

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(part: LaterPart): void {
    this.#waiting.push(part);
    for (const standIn of part.standIns) this.#byStandIn.set(standIn, part);
  }

  /** The next one to parse; `done` takes its result. */
  take(): LaterPart | undefined {
    return this.#waiting.pop();
  }

  done({ standIns }: LaterPart, result: object): void {
    for (const standIn of standIns) this.#byStandIn.delete(standIn);
    // The result may wait itself: then it is what comes of that.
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

  /** The end of the parentheses that open at a token; undefined if they do not end. */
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
  /** There is a list between them. */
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
