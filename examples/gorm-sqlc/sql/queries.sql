-- name: CreateOrder :one
insert into orders (customer) values ($1) returning *;
