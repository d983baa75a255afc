require_relative "application"
Rails.application.initialize!

class Coupon < ActiveRecord::Base
  has_many :claims
end

class Claim < ActiveRecord::Base
end

class CouponsController < ActionController::Base
  def visit
    session[:customer] = params[:customer]
    render json: { csrf: form_authenticity_token }
  end

  def claim
    return head :unauthorized unless session[:customer]

    Coupon.transaction do
      coupon = Coupon.lock(params[:lock]).find(params[:id])
      next render json: { error: "used up" }, status: :conflict if coupon.remaining.zero?

      coupon.update!(remaining: coupon.remaining - 1)
      coupon.claims.create!(customer: session[:customer])
      render json: { remaining: coupon.remaining }, status: :created
    end
  end
end

Rails.application.routes.draw do
  get "visit/:customer", to: "coupons#visit"
  post "coupons/:id/claim", to: "coupons#claim", lock: true
  post "coupons/:id/claim-unlocked", to: "coupons#claim", lock: false
end
