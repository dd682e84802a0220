/** Helpers for the content of an object, which is a list of buffers that is never copied into one. */

export function sizeOfParts(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

/** Regroups the parts, without copying, into groups of exactly `groupBytes`. The last group may be shorter. */
export function* groupsOf(
  parts: readonly Uint8Array[],
  groupBytes: number,
): Generator<readonly Uint8Array[]> {
  let group: Uint8Array[] = [];
  let room = groupBytes;
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      const piece = part.subarray(at, at + room);
      group.push(piece);
      at += piece.length;
      room -= piece.length;
      if (room > 0) continue;
      yield group;
      group = [];
      room = groupBytes;
    }
  }
  if (group.length > 0) yield group;
}
