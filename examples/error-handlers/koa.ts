// A middleware for Koa. Add it before your routes: app.use(handleKoaErrors)
import type { Context, Next } from 'koa'

export async function handleKoaErrors(context: Context, next: Next): Promise<void> {
  try {
    await next()
  } catch (error) {
    const { status, answer } = Object(error)
    if (!answer) throw error
    console.error(error)
    context.status = status
    context.body = answer
  }
}
