class CreateTables < ActiveRecord::Migration[6.1]
  def change
    create_table :coupons do |t|
      t.integer :remaining, null: false
      t.timestamps default: -> { "now()" }
    end
    create_table :claims do |t|
      t.references :coupon, null: false, foreign_key: true
      t.string :customer, null: false
      t.timestamps
    end
  end
end
