/**
 * The base class of errors. An error has a code from a fixed list for its layer, a cause, and flags that tell the
 * caller how to recover. Expected outcomes, such as a refused prepare or a locked key, are return values and not
 * errors. Bugs throw `InvariantViolation`.
 */
export type RetryScope = 'never' | 'statement' | 'transaction';

export interface ErrorFlags {
  /** The unit of work that may be retried after this error. */
  readonly retry: RetryScope;
  /** True if the operation may have taken effect. */
  readonly ambiguous: boolean;
}

export class QuorateError<Code extends string = string> extends Error {
  override readonly name: string = 'QuorateError';
  readonly code: Code;
  readonly retry: RetryScope;
  readonly ambiguous: boolean;

  constructor(code: Code, message: string, flags?: Partial<ErrorFlags>, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.retry = flags?.retry ?? 'never';
    this.ambiguous = flags?.ambiguous ?? false;
  }
}
