/** Shortens the long inputs and answers that fuzzers print. */

/** Replaces each run of a repeated part by the part and its count. */
export function withoutRepetitions(text: string): string {
  return text.replace(
    /(.{1,100}?)\1{20,}/gs,
    (all, part: string) => `«${part}×${all.length / part.length}»`,
  );
}
