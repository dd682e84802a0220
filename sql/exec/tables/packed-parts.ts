/** Iterates over all rows of a cursor in packed form, for callers that avoid an object per row. Closes the cursor. */
import type { PackedPart } from '../../../base/packed-rows.ts';
import { allOf, packRows } from '../../../base/packed-rows.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvCursor } from '../../../base/kv/kv-txn.ts';

export function* eachPart(cursor: KvCursor, visit: (part: PackedPart) => Steps<void>): Steps<void> {
  try {
    for (let parts = yield* nextParts(cursor); parts; parts = yield* nextParts(cursor)) {
      for (const part of parts) yield* visit(part);
    }
  } finally {
    cursor.close();
  }
}

export function* nextParts(cursor: KvCursor): Steps<readonly PackedPart[] | undefined> {
  if (cursor.nextPacked !== undefined) return yield* wait(cursor.nextPacked());
  const rows = yield* wait(cursor.next());
  return rows && [allOf(packRows(rows))];
}
