/**
 * A locality describes where a node runs, as operator-defined labels from coarse to fine, such as `region=eu,zone=a`.
 * Each prefix of the labels names a place that the node may share with others. Localities are stored and sent in the
 * canonical form that `readLocality` returns.
 */

/** A parsed locality in canonical form, or a `problem` clause that completes an error message. */
export type LocalityReading = { readonly locality: string } | { readonly problem: string };

const LABELS_MAX = 8;
const LABEL = /^([a-z][a-z0-9_-]{0,31})=([A-Za-z0-9][A-Za-z0-9._-]{0,62})$/;
/** Reserved label name: in leader preferences, `node=2` selects a node by its id. */
const NODE = 'node';

export function readLocality(text: string): LocalityReading {
  const labels = text.split(',').map((label) => label.trim());
  const names = new Set<string>();
  for (const label of labels) {
    const [, name] = LABEL.exec(label) ?? [];
    if (name === undefined) {
      return { problem: `"${label}" is not NAME=VALUE, such as region=eu` };
    }
    if (name === NODE) return { problem: `the label name "${NODE}" is reserved for the node id` };
    if (names.has(name)) return { problem: `the label "${name}" is given more than once` };
    names.add(name);
  }
  if (labels.length > LABELS_MAX) return { problem: `there are more than ${LABELS_MAX} labels` };
  return { locality: labels.join(',') };
}

/** Checks whether a locality lies within `place`, that is, whether the labels of `place` are a prefix of its labels. */
export function isWithin(locality: string | undefined, place: string): boolean {
  return locality !== undefined && `${locality},`.startsWith(`${place},`);
}
