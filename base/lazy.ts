/** Computes a value, such as a lookup table, on first use. Work done when a module loads would delay every start. */
export function lazy<Value extends object | bigint>(make: () => Value): () => Value {
  let value: Value | undefined;
  return () => (value ??= make());
}
