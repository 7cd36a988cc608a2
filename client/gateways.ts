/**
 * Recognizes the responses of gateways, such as load balancers and CDNs.
 *
 * @module
 */

/**
 * Whether a status is that of a gateway which has timed out, or got no usable response from the
 * server behind it. That server may still have received the request. In place of 502 and 504,
 * Cloudflare has statuses of its own, from 520 to 530.
 */
export function isGatewayFailure(status: number): boolean {
  return status === 408 || status === 502 || status === 504 || (status >= 520 && status <= 530);
}
