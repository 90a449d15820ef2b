// The sign-in form for a pasted token. For sign-in by link see data/session.ts.

import { refresh } from '../data/polled.ts';
import { linkProblem, readSession, session, signIn } from '../data/session.ts';
import { Note } from '../parts/note.tsx';
import { closeDialog } from './action.ts';
import { type Entered, Field, Form } from './form.tsx';

/** The view shown to a user without read access. */
export function SignInView() {
  if (session.value?.proof !== 'sign-in')
    return (
      <h1 tabIndex={-1}>
        You do not have access to this page. <span>Contact your Flyball administrator.</span>
      </h1>
    );
  return (
    <section>
      <h1 tabIndex={-1}>
        Sign in. <span>You will see the namespaces that you have access to.</span>
      </h1>
      <Note text={linkProblem.value} />
      <SignInForm />
    </section>
  );
}

export function SignInForm({ onCancel }: { readonly onCancel?: () => void }) {
  return (
    <Form verb="Sign in" onSubmit={submit} onCancel={onCancel}>
      <p>
        Open the link that <code>kubectl flyball page</code> prints, or paste a Kubernetes token.
      </p>
      <Field label="Token or link" name="token" type="password" required />
    </Form>
  );
}

async function submit(entered: Entered): Promise<string> {
  const text = entered('token');
  const problem = await signIn(new URLSearchParams(text.split('#')[1]).get('link') ?? text);
  if (problem !== '') return problem;
  await readSession();
  if (session.value?.name === null)
    return 'The browser did not store the session cookie. Allow cookies for this page.';
  closeDialog();
  refresh();
  return '';
}
