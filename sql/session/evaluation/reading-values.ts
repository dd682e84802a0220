/**
 * Helpers for callers that decode values with `Session.reading()`. Decoding an object name, as in a `regclass[]`, may
 * have to wait for the catalog.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { run } from '../../../base/steps.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';

export function isCatalogWait(error: unknown): error is EvaluationWait {
  return error instanceof EvaluationWait;
}

/** Performs the catalog read that decoding waited for. The same read context can then decode the value. */
export function readCatalog(wait: EvaluationWait): MaybePromise<void> {
  return run(wait.resolve(undefined));
}
