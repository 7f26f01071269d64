'use server'
import { redirect } from 'next/navigation'
import { placeOrder, toAnswer } from '../lib/orders'

export async function order(form: FormData) {
  try {
    await placeOrder(form.get('sku') as string)
  } catch (error) {
    redirect(`/?code=${encodeURIComponent(toAnswer(error).answer.code)}`)
  }
  redirect('/?ordered')
}
