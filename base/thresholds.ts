/**
 * The registry of thresholds. A threshold is an internal size or count that selects a code path, such as the rows of a
 * batch or the entries of a cache. Results must not depend on it, and nodes need not agree on it. The simulator shrinks
 * the thresholds in random combinations, so that a few rows take the paths that are meant for millions.
 *
 * Declare a threshold next to the code that it controls, and read its `value` at each use. Never copy the value while a
 * module loads. `test/thresholds` checks that.
 */

export interface Threshold {
  /** The file's name and the constant's, as in `write-merge.CUTS_MAX`. */
  readonly name: string;
  /** The value outside tests. */
  readonly usual: number;
  /** The simulator uses this value, or a small multiple by a power of two. */
  readonly least: number;
  readonly value: number;
}

/** Returns the value that a threshold should have. */
export type ThresholdChoice = (threshold: Threshold) => number;

/**
 * V8 first sets the fields of a class to undefined, and so keeps small integers in them unboxed. In an object literal, one
 * fractional value would make every read of every threshold a floating-point number.
 */
class Declared implements Threshold {
  readonly name: string;
  readonly usual: number;
  readonly least: number;
  value: number;

  constructor(name: string, usual: number, least: number) {
    this.name = name;
    this.usual = usual;
    this.least = least;
    this.value = usual;
  }
}

const registry: Declared[] = [];
let choice: ThresholdChoice = ({ usual }) => usual;

export function threshold(name: string, usual: number, least: number): Threshold {
  const declared = new Declared(name, usual, least);
  // A module can load in the middle of a simulation.
  declared.value = choice(declared);
  registry.push(declared);
  return declared;
}

/** Returns the thresholds of the modules that have been loaded. */
export function declaredThresholds(): readonly Threshold[] {
  return registry;
}

/** Sets every threshold of the process, for the simulator and tests. `replace` gets the choice that was in effect. */
export function chooseThresholds(replace: (before: ThresholdChoice) => ThresholdChoice): void {
  choice = replace(choice);
  for (const each of registry) each.value = choice(each);
}
