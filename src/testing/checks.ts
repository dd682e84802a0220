/** Validates the arguments that users pass to `quorate/testing`. */
import { MEMBERS_MAX } from '../app/node/config.ts';

export function checkOptions(options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) {
    throw new TypeError(`the options must be an object; valid options are ${known.join(', ')}`);
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(`unknown option "${unknown}"; valid options are ${known.join(', ')}`);
  }
}

export function checkInteger(name: string, value: unknown, min: number, max: number): void {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return;
  throw new RangeError(
    `${name} must be an integer from ${min} to ${max}, not ${formatValue(value)}`,
  );
}

export function checkSize(nodes: unknown): void {
  checkInteger('nodes', nodes, 1, MEMBERS_MAX);
}

export function checkPort(port: unknown): void {
  if (port !== undefined) checkInteger('port', port, 0, 65_535);
}

export function checkNode(node: unknown, nodes: readonly number[]): void {
  if (nodes.includes(node as number)) return;
  throw new RangeError(
    `node ${formatValue(node)} does not exist; the cluster has nodes ${nodes.join(', ')}`,
  );
}

export function checkGroups(groups: readonly unknown[], nodes: readonly number[]): void {
  if (groups.length === 0 || !groups.every((group) => Array.isArray(group) && group.length > 0)) {
    throw new TypeError(
      'partition() takes non-empty arrays of nodes, such as partition([1], [2, 3])',
    );
  }
  const named = groups.flat();
  for (const [i, node] of named.entries()) {
    checkNode(node, nodes);
    if (named.indexOf(node) < i)
      throw new RangeError(`node ${formatValue(node)} appears twice in the partition`);
  }
}

export function formatValue(value: unknown): string {
  return typeof value === 'string' ? `"${value}"` : String(value);
}
