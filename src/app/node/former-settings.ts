/** Converts the names that an earlier release has saved in `node.json`. The next save stores the result. */
import { MECHANISMS } from '../../../base/contention/mechanisms.ts';
import { SHORTCUTS } from '../../../base/shortcuts.ts';
import type { NodeSettings } from './config.ts';

const RENAMED_MECHANISMS: ReadonlyMap<string, string> = new Map([
  ['admission', 'reruns'],
  ['first-run', 'new'],
  ['write', 'written'],
  ['writer', 'conflicted'],
  ['reader', 'conflicted'],
]);

/** Drops the name of a mechanism or shortcut that has been removed, because nothing is left to switch off. */
export function withCurrentNames(settings: NodeSettings): NodeSettings {
  const { shortcutsOff } = settings;
  const contentionOff = settings.contentionOff?.map((name) => RENAMED_MECHANISMS.get(name) ?? name);
  return {
    ...settings,
    ...(contentionOff && {
      contentionOff: MECHANISMS.filter((name) => contentionOff.includes(name)),
    }),
    ...(shortcutsOff && { shortcutsOff: SHORTCUTS.filter((name) => shortcutsOff.includes(name)) }),
  };
}
