/** For callers that decode values with `Session.reading()`: names, as in a `regclass[]`, may have to wait for the catalog. */
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { run } from '../../src/base/steps.ts';
import { EvaluationWait } from '../exec/evaluation-wait.ts';

export function isCatalogWait(error: unknown): error is EvaluationWait {
  return error instanceof EvaluationWait;
}

/** Afterwards the same read context can decode the value. */
export function readCatalog(wait: EvaluationWait): MaybePromise<void> {
  return run(wait.resolve(undefined));
}
