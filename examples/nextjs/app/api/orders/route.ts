import { placeOrder, toAnswer } from '../../../lib/orders'

export async function POST(request: Request) {
  const { sku } = await request.json()
  try {
    return Response.json(await placeOrder(sku), { status: 201 })
  } catch (error) {
    const { answer, status } = toAnswer(error)
    return Response.json(answer, { status })
  }
}
