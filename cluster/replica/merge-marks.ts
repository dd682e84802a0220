/**
 * What a range's state says of merges (RANGE-3). A merge is known by the timestamp at which its left range has begun it; those
 * of one boundary follow each other, and so do their timestamps.
 */
import type { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../src/base/timestamp.ts';
import type { MergeStepCommand } from './command.ts';

/** 0: there is none. */
export interface MergeMarks {
  /** As the left range: begun, and neither done nor ended. */
  readonly begun: Timestamp;
  /** As the right range: it serves nothing. */
  readonly frozenBy: Timestamp;
  /** As the right range: this one and all before it were given up, and freeze it no more. */
  readonly thawedUpTo: Timestamp;
}

export const NO_MERGES: MergeMarks = { begun: TS_ZERO, frozenBy: TS_ZERO, thawedUpTo: TS_ZERO };

export function afterStep(marks: MergeMarks, { step, merge }: MergeStepCommand): MergeMarks {
  switch (step) {
    case 'begin':
      return { ...marks, begun: merge };
    case 'end':
      return marks.begun === merge ? { ...marks, begun: TS_ZERO } : marks;
    case 'freeze':
      return merge > marks.thawedUpTo ? { ...marks, frozenBy: merge } : marks;
    case 'thaw': {
      const frozenBy = marks.frozenBy <= merge ? TS_ZERO : marks.frozenBy;
      return { ...marks, frozenBy, thawedUpTo: maxTimestamp(marks.thawedUpTo, merge) };
    }
  }
}

/** The range is to keep its span and its replicas. */
export function isMerging({ begun, frozenBy }: MergeMarks): boolean {
  return begun > 0 || frozenBy > 0;
}

export function hasMergeMarks(marks: MergeMarks): boolean {
  return isMerging(marks) || marks.thawedUpTo > 0;
}

export function writeMergeMarks(out: ByteWriter, marks: MergeMarks): void {
  for (const ts of [marks.begun, marks.frozenBy, marks.thawedUpTo]) out.f64(ts);
}

export function readMergeMarks(reader: ByteReader): MergeMarks {
  const next = (): Timestamp => reader.f64() as Timestamp;
  return { begun: next(), frozenBy: next(), thawedUpTo: next() };
}
