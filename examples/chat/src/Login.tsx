import { post } from './api';
import { Form } from './parts';

export function Login({ onLogin }: { onLogin: () => void }) {
  return (
    <Form className="login" action={({ route, name, password }) => post(`/${route}`, { name, password }).then(onLogin)}>
      <h1>Flock</h1>
      <p>A small chat that outlives its servers.</p>
      <label>
        Name <small>2 to 20 of a–z, 0–9 and _</small>
        <input name="name" required pattern="[a-z0-9_]{2,20}" autoComplete="username" autoCapitalize="none" autoFocus />
      </label>
      <label>
        Password <small>at least 8 characters</small>
        <input name="password" type="password" required minLength={8} maxLength={200} autoComplete="current-password" />
      </label>
      <button name="route" value="login" className="primary">Log in</button>
      <button name="route" value="signup">Create an account</button>
    </Form>
  );
}
