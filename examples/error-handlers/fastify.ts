// An error handler for Fastify: app.setErrorHandler(handleFastifyError)
import type { FastifyReply, FastifyRequest } from 'fastify'

export function handleFastifyError(error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  const { status, statusCode, answer } = Object(error)
  const code = [status, statusCode, reply.statusCode].find((one) => one >= 400) ?? 500
  if (!answer && code < 500) throw error // for example, a failed validation
  request.log.error(error)
  reply.code(code).send(answer ?? { code: 'internal', message: 'Internal server error.' })
}
