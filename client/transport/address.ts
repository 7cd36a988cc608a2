/**
 * Parses the addresses of servers.
 *
 * @module
 */

/** The URL of a server, or those of several nodes. */
export type Addresses = string | URL | readonly (string | URL)[];

/**
 * Returns the URLs of the servers without a slash at the end. Pages can use relative URLs.
 *
 * @throws {TypeError} if an address can't be that of a server
 */
export function baseUrls(addresses: Addresses): string[] {
  const page = (globalThis as { location?: { href: string } }).location?.href.replace(/[?#].*/, "");
  const urls = [addresses].flat().map((address) => {
    // The message doesn't contain the address, which may include secrets.
    const fail = (why: string) => {
      throw new TypeError(`this is not the URL of a server: ${why}`);
    };
    // On a page, `127.0.0.1:4437` would be a relative URL.
    if (/^[\w.-]+:\d/.test(`${address}`) || !(page || /^\w+:/.test(`${address}`))) {
      fail("it must begin with http:// or https://");
    }
    const { protocol, origin, pathname, username, search, hash } = new URL(address, page);
    if (!/^https?:$/.test(protocol)) fail(`it begins with ${protocol}`);
    if (username || search || hash) fail(`use ${origin + pathname}, and the option token`);
    // The examples for curl have URLs with this path.
    const path = pathname.replace(/(\/v1\/stream)?\/*$/, "");
    if (/\/v1\/stream\//.test(path)) fail(`${path} is a stream`);
    return origin + path;
  });
  if (!urls.length) throw new TypeError("a client needs the URL of a server");
  return urls;
}
