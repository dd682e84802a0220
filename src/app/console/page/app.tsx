/**
 * The console's top-level component: the header and the tabbed views. A hidden view keeps its state but stops polling.
 */
import type { ComponentType } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { About } from '../api.ts';
import { SqlView } from './act/sql-view.tsx';
import { usePrompt } from './act/use-prompt.ts';
import { ActivityView } from './activity/activity-view.tsx';
import { BackupsView } from './backups/backups-view.tsx';
import { DataView } from './data/data-view.tsx';
import { HealthView } from './health/health-view.tsx';
import { LiveView } from './live/live-view.tsx';
import { get } from './net/requests.ts';
import type { Login } from './net/sql-session.ts';
import { DEFAULT_NAME } from './net/sql-session.ts';
import { usePoll } from './net/use-poll.ts';
import { ViewerSessions } from './net/viewer-sessions.ts';
import { Alarm } from './parts/alarm.tsx';
import { Boundary } from './parts/boundary.tsx';
import { useLocation } from './parts/location.ts';
import { LoginForm } from './parts/login-form.tsx';
import { ThemeChoice } from './parts/theme-choice.tsx';
import { ReplaysView } from './replay/replays-view.tsx';
import { StatementsView } from './statements/statements-view.tsx';
import type { ViewProps } from './view-props.ts';

/** The user of the README's URL. No role has this name, so only a demo is sure to admit it. */
const DEMO_USER = 'quorate';

const TABS: readonly { name: string; title: string; View: ComponentType<ViewProps> }[] = [
  { name: 'health', title: 'Health', View: HealthView },
  { name: 'data', title: 'Data', View: DataView },
  { name: 'sql', title: 'SQL', View: SqlView },
  { name: 'statements', title: 'Statements', View: StatementsView },
  { name: 'activity', title: 'Activity', View: ActivityView },
  { name: 'backups', title: 'Backups', View: BackupsView },
  { name: 'live', title: 'Live', View: LiveView },
  { name: 'replays', title: 'Replays', View: ReplaysView },
];

/** A demo opens on the Live tab, and a node on the Health tab. `#operate` is another name for the Health tab. */
function shownTab(asked: string, about: About | undefined): string | undefined {
  if (TABS.some(({ name }) => name === asked)) return asked;
  return about && (about.isDemo && asked !== 'operate' ? 'live' : 'health');
}

function withDefaults({ user, database, password }: Login, about: About | undefined): Login {
  return {
    user: about?.user ?? user ?? (about?.isDemo === true ? DEMO_USER : DEFAULT_NAME),
    database: database ?? DEFAULT_NAME,
    password,
  };
}

function isSameLogin(a: Login, b: Login): boolean {
  return a.user === b.user && a.database === b.database && a.password === b.password;
}

export function App() {
  const [about, setAbout] = useState<About>();
  const [typed, setTyped] = useState<Login>({});
  const [isLoggingIn, setIsLoggingIn] = useState(false);
  const [lastOpened, setLastOpened] = useState<{ typed: Login; role: string }>();
  const [loginCount, setLoginCount] = useState(0);
  const userButton = useRef<HTMLButtonElement>(null);
  const failure = usePoll(() => get('/console/api/about'), setAbout, about ? undefined : 1000);
  const shown = shownTab(useLocation().tab, about);
  const login = useMemo(
    (): Login => ({
      ...withDefaults(typed, about),
      onRole: (role) => setLastOpened({ typed, role }),
    }),
    [typed, about?.user, about?.isDemo],
  );
  const prompt = usePrompt(login);
  // An unchanged login keeps the prompt's sessions, but lets the tabs retry a login that was refused.
  const sessions = useMemo(() => new ViewerSessions(login), [login, loginCount]);
  useEffect(() => () => sessions.close(), [sessions, shown]);
  const onLogin = (next: Login): boolean => {
    if (!isSameLogin(withDefaults(next, about), login)) {
      if (!prompt.mayDiscard('Another login ends the SQL sessions.')) return false;
      setTyped(next);
    }
    setLoginCount(loginCount + 1);
    if (isLoggingIn) userButton.current?.focus();
    setIsLoggingIn(false);
    return true;
  };
  const role = lastOpened?.typed === typed ? lastOpened.role : login.user;
  const viewer = `viewing as ${login.user}${role === login.user ? '' : ` (role ${role})`}`;
  const who = about && (about.node === undefined ? 'demo' : `connected to node ${about.node}`);
  return (
    <>
      <header class="top">
        <h1>
          <img src="/console/icon.svg" alt="" width="20" height="20" /> Quorate
        </h1>
        <nav aria-label="Views">
          {TABS.map(({ name, title }) => (
            <a key={name} href={`#${name}`} aria-current={name === shown ? 'page' : undefined}>
              {title}
            </a>
          ))}
        </nav>
        <span class="faint who">{who}</span>
        {about && (
          <button
            ref={userButton}
            class="user"
            title={viewer}
            aria-expanded={isLoggingIn}
            onClick={() => setIsLoggingIn(!isLoggingIn)}
          >
            {viewer}
          </button>
        )}
        <ThemeChoice />
      </header>
      <main>
        {isLoggingIn && <LoginForm login={login} fixedUser={about?.user} onLogin={onLogin} />}
        <Alarm failure={failure} isOld={false} />
        {about &&
          TABS.map(({ name, View }) => (
            <div key={name} hidden={name !== shown}>
              <Boundary>
                <View {...{ about, login, onLogin, sessions, prompt }} isShown={name === shown} />
              </Boundary>
            </div>
          ))}
      </main>
    </>
  );
}
