/** Shows a report, or why it is missing: it is loading, the request failed, or the viewer has to log in. */
import type { ComponentChildren } from 'preact';
import type { Polled } from '../net/use-report.ts';
import type { ViewProps } from '../view-props.ts';
import { Alarm } from './alarm.tsx';
import { IsIncomplete } from './empty.tsx';
import { LoginForm } from './login-form.tsx';
import { Panel } from './panel.tsx';

interface Props<Data> {
  readonly view: ViewProps;
  readonly report: Polled<Data>;
  readonly children: (data: Data) => ComponentChildren;
}

export function ReportView<Data extends { readonly problems: readonly string[] }>({
  view,
  report: { data, failure, needsLogin },
  children,
}: Props<Data>) {
  if (needsLogin) {
    return (
      <Panel title="Log in" name="log-in">
        <p>This tab shows what a SQL user may see.</p>
        <LoginForm login={view.login} fixedUser={view.about.user} onLogin={view.onLogin} />
        <p class="faint" role="status">
          {failure}
        </p>
      </Panel>
    );
  }
  return (
    <div class={failure === undefined ? 'report' : 'report old'}>
      <Alarm failure={failure} isOld={data !== undefined} />
      {data === undefined && failure === undefined && <p class="remark">Loading…</p>}
      {data !== undefined && data.problems.length > 0 && (
        <div class="missing" role="note">
          <b>Some data is missing.</b>
          {data.problems.map((problem) => (
            <p key={problem}>{problem}</p>
          ))}
        </div>
      )}
      {data !== undefined && (
        <IsIncomplete.Provider value={data.problems.length > 0 || failure !== undefined}>
          {children(data)}
        </IsIncomplete.Provider>
      )}
    </div>
  );
}
