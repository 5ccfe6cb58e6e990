package bank;

import org.springframework.dao.ConcurrencyFailureException;
import org.springframework.resilience.annotation.Retryable;
import org.springframework.stereotype.Service;

/** Runs a transaction again after SQLState 40001, which guarantees that it had no effect. */
@Service
public class Teller {
    private final Bank bank;

    Teller(Bank bank) {
        this.bank = bank;
    }

    @Retryable(includes = ConcurrencyFailureException.class, maxRetries = 10, delay = 100, jitter = 50)
    public long deposit(String owner, long amount) {
        return bank.deposit(owner, amount);
    }
}
