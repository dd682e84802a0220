/**
 * The merge-related part of a range's replicated state (RANGE-3). A merge is identified by the timestamp at which its
 * left range began it. Merges at the same boundary run one after another, so their timestamps increase.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import type { MergeStepCommand } from './command.ts';

/** Each field identifies a merge by its timestamp, or is 0 if there is none. */
export interface MergeMarks {
  /** The merge that this range has begun as the left range, and has neither completed nor ended. */
  readonly begun: Timestamp;
  /** The merge that has frozen this range as the right range. A frozen range serves no requests. */
  readonly frozenBy: Timestamp;
  /** This merge and all earlier ones were abandoned, and can no longer freeze this range. */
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

/** Returns true while the range takes part in a merge. Its span and replicas must not change during that time. */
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
