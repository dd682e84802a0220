/**
 * Keeps the shown tab and its choices in the address, as in `#data?database=shop`, so that they survive a reload and
 * can be linked to.
 */
import { useEffect, useState } from 'preact/hooks';

interface Location {
  readonly tab: string;
  readonly choices: URLSearchParams;
}

function currentLocation(): Location {
  const [tab = '', ...query] = location.hash.slice(1).split('?');
  return { tab, choices: new URLSearchParams(query.join('?')) };
}

export function useLocation(): Location {
  const [current, setCurrent] = useState(currentLocation);
  useEffect(() => {
    const onChange = (): void => setCurrent(currentLocation());
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  return current;
}

/** Returns a choice of the tab `tab`, and a function that changes it. */
export function useChoice(
  tab: string,
  name: string,
): readonly [string | undefined, (value: string | undefined) => void] {
  const current = useLocation();
  const choices = new URLSearchParams(current.tab === tab ? current.choices : '');
  const choose = (value: string | undefined): void => {
    const next = new URLSearchParams(choices);
    if (value === undefined) next.delete(name);
    else next.set(name, value);
    location.hash = next.size === 0 ? tab : `${tab}?${next}`;
  };
  return [choices.get(name) ?? undefined, choose];
}
