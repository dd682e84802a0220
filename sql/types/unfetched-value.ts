/**
 * The datum that stands for a large value (base/kv/value-references.ts) whose content has not been fetched. It may be
 * copied, spilled, tested for NULL, measured, and written back into its own row. Any other use throws
 * `NeedsLargeValues`, whatever the SQL type.
 */
import { InvariantViolation } from '../../base/assert.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';

/** The owner of the row may fetch the values and try again (unfetched-values.ts). Otherwise this is a bug. */
export class NeedsLargeValues extends InvariantViolation {
  readonly references: readonly LargeValue[];

  constructor(references: readonly LargeValue[]) {
    super('a large value was used without being fetched');
    this.references = references;
  }
}

export class UnfetchedValue {
  readonly reference: LargeValue;

  constructor(reference: LargeValue) {
    this.reference = reference;
  }
}

// Code for any type reads a property or converts the datum. A proxy catches both, and only references pay for it.
Object.setPrototypeOf(
  UnfetchedValue.prototype,
  new Proxy(Object.create(null) as object, {
    get(_, name, { reference }: UnfetchedValue): undefined {
      // A promise reads `then` of the datum that it passes on.
      if (name === 'then') return undefined;
      throw new NeedsLargeValues([reference]);
    },
  }),
);

/** Returns the datum, or throws `NeedsLargeValues`. Use it before an operation that reads no property, such as `===`. */
export function fetched<T>(datum: T): T {
  if (datum instanceof UnfetchedValue) throw new NeedsLargeValues([datum.reference]);
  return datum;
}

export function hasUnfetched(row: readonly unknown[] | undefined): boolean {
  if (row === undefined) return false;
  for (let i = 0; i < row.length; i++) if (row[i] instanceof UnfetchedValue) return true;
  return false;
}

export function referencesIn(datums: readonly unknown[]): LargeValue[] {
  return datums.flatMap((datum) => (datum instanceof UnfetchedValue ? datum.reference : []));
}

/** Throws one `NeedsLargeValues` for all unfetched values among the datums. */
export function requireFetched(datums: readonly unknown[]): void {
  if (hasUnfetched(datums)) throw new NeedsLargeValues(referencesIn(datums));
}
