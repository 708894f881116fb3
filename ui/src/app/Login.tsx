import { useEffect, useState } from "preact/hooks";
import { api, type Schema } from "../api/client";
import { NameField, TextField } from "../components/fields";
import { Form } from "../components/Form";
import { Notice } from "../components/Notice";
import logo from "../logo.svg";
import { leaveForProvider } from "./provider";

export function Login({ reason, onLogin }: { reason?: string; onLogin(identity: Schema["Identity"]): void }) {
  const [provider, setProvider] = useState<string>();
  useEffect(() => {
    api.get("/v1/login-provider").then(
      ({ name }) => setProvider(name),
      () => undefined, // passwords work without it
    );
  }, []);
  return (
    <main class="login">
      <h1 class="brand">
        <img src={logo} alt="" /> Turnstone
      </h1>
      {reason && <Notice tone="warn">{reason}</Notice>}
      <Form
        submit="Log in"
        onSubmit={async (values) =>
          onLogin(await api.post("/v1/login", { user: values.name("user"), password: values.text("password") }))
        }
      >
        <NameField label="User" name="user" autocomplete="username" required autofocus />
        <TextField label="Password" name="password" type="password" autocomplete="current-password" required />
      </Form>
      {provider && <Form submit={`Log in with ${provider}`} onSubmit={leaveForProvider} />}
    </main>
  );
}
