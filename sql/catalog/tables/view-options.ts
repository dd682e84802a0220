/** The boolean options of a view. Its descriptor stores them as written, such as `security_barrier=on`. */
import type { ViewDescriptor } from '../descriptors.ts';

export const BOOLEAN_VIEW_OPTIONS: readonly string[] = ['security_barrier', 'security_invoker'];

/** Parses a boolean, accepting any unique prefix of its keywords. Returns undefined for other text. */
export function booleanOf(text: string): boolean | undefined {
  if (/^(t|tr|tru|true|y|ye|yes|on|1)$/i.test(text)) return true;
  return /^(f|fa|fal|fals|false|n|no|of|off|0)$/i.test(text) ? false : undefined;
}

export function hasOption({ options = [] }: ViewDescriptor, name: string): boolean {
  return options.some((option) => {
    const [given, value = ''] = option.split('=');
    return given === name && booleanOf(value) === true;
  });
}
