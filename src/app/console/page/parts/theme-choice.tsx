/**
 * The selector for the dark or light theme. The default follows the system, and an explicit choice is saved in the
 * browser.
 */
import { useLayoutEffect, useState } from 'preact/hooks';
import { storage } from './storage.ts';

const KEY = 'quorate-theme';

export function ThemeChoice() {
  const [theme, setTheme] = useState(() => storage()?.getItem(KEY) ?? 'system');
  useLayoutEffect(() => {
    document.documentElement.dataset.theme = theme;
  }, [theme]);
  const choose = (next: string): void => {
    setTheme(next);
    storage()?.setItem(KEY, next);
  };
  return (
    <select
      aria-label="Theme"
      value={theme}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="system">system theme</option>
      <option value="light">light theme</option>
      <option value="dark">dark theme</option>
    </select>
  );
}
