/** Errors (53200) for a heap that is actually full, and the check that precedes a large allocation. */
import { heapHasRoomFor } from '../../base/heap-gauge.ts';
import { SqlError } from './sql-error.ts';
import { SQLSTATE } from './sqlstate.ts';

/**
 * Fails with 53200 unless about `bytes` of heap are free. Call it before allocating that much without yielding, because
 * V8 terminates the process if an allocation fails.
 */
export function requireHeap(bytes: number): void {
  if (!heapHasRoomFor(bytes)) throw allocationFailure(bytes);
}

export function allocationFailure(bytes: number): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: `Failed on request of size ${Math.ceil(bytes)}.`,
    hint: 'Use smaller values or a shorter statement, or give the node more memory with --memory.',
  });
}

export function noRoomForMessage(bytes: number): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: `A message of ${bytes} bytes has waited too long for memory, or has paused while others waited.`,
    hint: 'Retry when fewer large values are being sent, or give the node more memory with --memory.',
  });
}

export function heapExhausted(): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: "The node's heap is nearly full.",
    hint: 'Retry when fewer statements are running, or give the node more memory with --memory.',
  });
}

export function noRoomForText(): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: 'Other statements have left too little memory to parse and plan this long statement.',
    hint: 'Retry when fewer statements are running, send bulk data with COPY, or give the node more memory with --memory.',
  });
}

export function noRoomForPipeline(): SqlError {
  return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
    detail: 'Other statements have left too little memory for this long pipeline.',
    hint: 'Retry when fewer statements are running, send Sync more often, or give the node more memory with --memory.',
  });
}
