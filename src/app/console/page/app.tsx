/**
 * The console's top-level component: the header and the tabbed views. A hidden view keeps its state but stops polling.
 */
import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { About } from '../api.ts';
import { LiveView } from './live/live-view.tsx';
import { get } from './net/requests.ts';
import type { Login } from './net/sql-session.ts';
import { usePoll } from './net/use-poll.ts';
import { OperateView } from './operate/operate-view.tsx';
import { Alarm } from './parts/alarm.tsx';
import { ThemeChoice } from './parts/theme-choice.tsx';
import { ReplaysView } from './replay/replays-view.tsx';

export interface ViewProps {
  readonly about: About;
  readonly isShown: boolean;
  readonly login: Login;
  readonly onLogin: (login: Login) => void;
}

const TABS: readonly { hash: string; title: string; View: ComponentType<ViewProps> }[] = [
  { hash: '#live', title: 'Live', View: LiveView },
  { hash: '#operate', title: 'Operate', View: OperateView },
  { hash: '#replays', title: 'Replays', View: ReplaysView },
];

export function App() {
  const [about, setAbout] = useState<About>();
  const [login, setLogin] = useState<Login>({});
  const failure = usePoll(() => get('/console/api/about'), setAbout, about ? undefined : 1000);
  const hash = useHash();
  const shown = TABS.find((tab) => tab.hash === hash) ?? TABS[0];
  const who = about && (about.node === undefined ? 'demo' : `connected to node ${about.node}`);
  return (
    <>
      <header class="top">
        <h1>
          <img src="/console/icon.svg" alt="" width="20" height="20" /> Quorate
        </h1>
        <nav aria-label="Views">
          {TABS.map((tab) => (
            <a key={tab.hash} href={tab.hash} aria-current={tab === shown ? 'page' : undefined}>
              {tab.title}
            </a>
          ))}
        </nav>
        <span class="faint who">{who}</span>
        <ThemeChoice />
      </header>
      <main>
        <Alarm failure={failure} isOld={false} />
        {about &&
          TABS.map((tab) => (
            <div key={tab.hash} hidden={tab !== shown}>
              <tab.View about={about} isShown={tab === shown} login={login} onLogin={setLogin} />
            </div>
          ))}
      </main>
    </>
  );
}

function useHash(): string {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const onChange = (): void => setHash(location.hash);
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  return hash;
}
