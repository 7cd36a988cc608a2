/** A producer that pipelines its appends and never retries, like the protocol's official ones. */
export class OneShotProducer {
  readonly url: string;
  readonly #headers: Readonly<Record<string, string>>;
  #seq = 0;

  constructor(url: string, headers: Readonly<Record<string, string>> = {}) {
    this.url = url;
    this.#headers = headers;
  }

  /**
   * Appends a JSON message with the next sequence number. Resolves to the status, followed by the
   * error code if there is one.
   */
  async append(message: unknown, headers: Readonly<Record<string, string>> = {}): Promise<string> {
    const response = await fetch(this.url, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        "producer-id": "model",
        "producer-epoch": "0",
        "producer-seq": String(this.#seq++),
        ...this.#headers,
        ...headers,
      },
      body: JSON.stringify([message]),
    });
    const text = await response.text();
    return response.ok ? `${response.status}` : `${response.status} ${JSON.parse(text).error.code}`;
  }
}
