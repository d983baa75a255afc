// Debits in a goroutine, while the main one waits.
package main

import (
	"database/sql"
	"log"

	_ "github.com/lib/pq"
)

func debit(database *sql.DB) error {
	var balance int
	err := database.QueryRow("SELECT balance FROM accounts WHERE id = 1").Scan(&balance) // read
	if err == nil {
		_, err = database.Exec("UPDATE accounts SET balance = $1 WHERE id = 1", balance-10) // write
	}
	return err
}

func main() {
	database, err := sql.Open("postgres", "")
	if err == nil {
		result := make(chan error)
		go func() { result <- debit(database) }()
		err = <-result
	}
	if err != nil {
		log.Fatal(err)
	}
}
