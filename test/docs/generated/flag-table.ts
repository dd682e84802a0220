/** Formats flag definitions for the reference pages. */
import type { Flags } from '../../../src/app/flags/definition.ts';
import { flagDefault, flagDescription, flagSyntax } from '../../../src/app/flags/definition.ts';
import { table } from './page.ts';

export function flagTable(flags: Flags): string {
  const rows = Object.entries(flags).map(([name, flag]) => [
    `\`${flagSyntax(name, flag)}\``,
    (flagDefault(flag) ?? '').replaceAll(/--[a-z-]+|^\S+$/g, '`$&`'),
    flagDescription(flag),
  ]);
  return table(['Flag', 'Default', 'Description'], rows);
}
